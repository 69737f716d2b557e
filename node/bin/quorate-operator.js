#!/usr/bin/env node
import { launch } from "./launch.js";

// A Job runs this program in the image of the members, which has Node 24 up to release 0.5.0.
await launch("quorate-operator", "operator", "24.0");
