/** The console's page. Keys and values are only ever children of elements, which Preact turns into text nodes. */
import { render } from "preact";
import "./style.css";
import { App } from "./app.tsx";
import { adoptToken } from "./base/server.ts";

adoptToken();
render(<App />, document.getElementById("app") ?? document.body);
