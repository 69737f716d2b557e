#!/usr/bin/env node
import { launch } from "./launch.js";

await launch("kubectl_complete-quorate", "operator/plugin/completion");
