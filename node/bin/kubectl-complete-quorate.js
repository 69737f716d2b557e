#!/usr/bin/env node
import { launch } from "./launch.js";

// A download would freeze the shell without a word, for more than a minute if there is no network.
await launch("kubectl_complete-quorate", "operator/plugin/completion", { mayFetch: false });
