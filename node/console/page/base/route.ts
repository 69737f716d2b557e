/**
 * Keeps the current view in the fragment of the URL, such as `#/keys?prefix=/registry/`. So each view has a link, and the
 * browser's history works.
 */
import { useEffect, useState } from "preact/hooks";

export const PAGES = ["cluster", "keys", "usage", "leases"] as const;
export type Page = (typeof PAGES)[number];
export type Query = Readonly<Record<string, string | number | undefined>>;

export interface Route {
  readonly page: Page;
  readonly query: Readonly<Record<string, string>>;
}

export function useRoute(): Route {
  const [route, setRoute] = useState(currentRoute);
  useEffect(() => {
    const onChange = (): void => setRoute(currentRoute());
    // The fragment may have changed between the first render and this effect.
    onChange();
    addEventListener("hashchange", onChange);
    return () => removeEventListener("hashchange", onChange);
  }, []);
  return route;
}

export function linkTo(page: Page, query: Query = {}): string {
  return `#/${page}${queryText(query)}`;
}

/** Returns a link to the present view with some parameters changed. A value of `undefined` removes a parameter. */
export function linkWith(changes: Query): string {
  const { page, query } = currentRoute();
  return linkTo(page, { ...query, ...changes });
}

/** Returns a query string with its question mark, or an empty string if there are no parameters. Slashes are not escaped. */
export function queryText(query: object): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== "");
  const text = new URLSearchParams(given).toString().replaceAll("%2F", "/");
  return text === "" ? "" : `?${text}`;
}

function currentRoute(): Route {
  const [, name, query] = /^#\/([^?]*)\??(.*)/s.exec(location.hash) ?? [];
  return {
    page: PAGES.find((page) => page === name) ?? "cluster",
    query: Object.fromEntries(new URLSearchParams(query)),
  };
}
