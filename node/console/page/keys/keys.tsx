/** The keys page, which shows the keys of a prefix, the versions of one key, and live changes. */
import type { VNode } from "preact";
import { PageHead } from "../base/parts.tsx";
import { PrefixSearch } from "../base/prefix.tsx";
import { linkWith, type Route } from "../base/route.ts";
import { Changes } from "./changes.tsx";
import { Detail } from "./detail.tsx";
import { Tree } from "./tree.tsx";
import "./keys.css";

export function KeysPage({ query }: Pick<Route, "query">): VNode {
  const { prefix = "", from, key, before } = query;
  const linkOf = (typed: string): string =>
    linkWith({ prefix: typed, from: undefined, key: undefined, before: undefined });
  return (
    <>
      <PageHead title="Keys" note="Values, their versions, and changes as they happen">
        <PrefixSearch prefix={prefix} linkOf={linkOf} keepsEntry={key !== undefined} />
      </PageHead>
      <div class={key === undefined ? "browser" : "browser has-key"}>
        <Tree prefix={prefix} from={from} selected={key} linkOf={linkOf} />
        <div class="stack">
          <Changes key={`changes ${prefix}`} prefix={prefix} isHidden={key !== undefined} />
          {key !== undefined && (
            <Detail key={`key ${key}`} name={key} before={Number(before) || undefined} />
          )}
        </div>
      </div>
    </>
  );
}
