/**
 * Starts the console's page. Keys and values are always passed as children of elements, which Preact renders as text and never as
 * HTML.
 */
import { render } from "preact";
import "./style.css";
import { App } from "./app.tsx";
import { adoptToken } from "./base/server.ts";

await adoptToken();
render(<App />, document.getElementById("app") ?? document.body);
