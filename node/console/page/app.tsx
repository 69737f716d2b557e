/** The frame around the console's pages: navigation, the cluster's health, the theme, and the keyboard shortcuts. */
import type { VNode } from "preact";
import { useEffect, useErrorBoundary, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Icon } from "./base/icon.tsx";
import { chosenValue, PERIOD, PERIOD_MS } from "./base/parts.tsx";
import { linkTo, type Page, PAGES, type Route, useRoute } from "./base/route.ts";
import { Placard } from "./base/states.tsx";
import { store, stored } from "./base/stored.ts";
import { ClusterPage } from "./cluster/cluster.tsx";
import { FindingCount, Headline } from "./cluster/findings.tsx";
import { healthOf } from "./cluster/health.ts";
import { type Pulse, usePulse } from "./cluster/pulse.ts";
import { KeysPage } from "./keys/keys.tsx";
import { LeasesPage } from "./leases/leases.tsx";
import { UsagePage } from "./usage/usage.tsx";

const TITLES: Readonly<Record<Page, string>> = {
  cluster: "Cluster",
  keys: "Keys",
  usage: "Usage",
  leases: "Leases",
};
const THEMES = ["system", "light", "dark"] as const;

export function App(): VNode {
  const route = useRoute();
  // Only the cluster page lets the user choose, in the URL, how far back the doctor looks. The other pages use the default.
  const period = chosenValue(PERIOD, route.page === "cluster" ? route.query : {});
  // The pulse has the members' status and the doctor's findings.
  const pulse = usePulse(PERIOD_MS[period]);
  const health = healthOf(pulse);
  const main = useRef<HTMLElement>(null);
  useEffect(() => {
    addEventListener("keydown", onShortcut);
    return () => removeEventListener("keydown", onShortcut);
  }, []);
  useEffect(() => {
    document.title = `${TITLES[route.page]} · Quorate`;
    scrollTo(0, 0);
  }, [route.page]);
  return (
    <>
      <button class="skip" onClick={() => main.current?.focus()}>
        Skip to content
      </button>
      <aside class="side">
        <a class="brand" href={linkTo("cluster")}>
          <svg viewBox="0 0 28 28" aria-hidden="true">
            <rect width="28" height="28" rx="7" />
            <circle cx="13.5" cy="13.5" r="6" />
            <path d="M15.5 15.5l5 5" />
          </svg>
          Quorate
        </a>
        <nav aria-label="Pages">
          {PAGES.map((page, index) => (
            <a
              key={page}
              href={linkTo(page)}
              aria-current={page === route.page && "page"}
              aria-keyshortcuts={`${index + 1}`}
            >
              <Icon name={page} />
              {TITLES[page]}
              {page === "cluster" && <FindingCount pulse={pulse} />}
              <kbd aria-hidden="true">{index + 1}</kbd>
            </a>
          ))}
        </nav>
        <p class={`health ${health.tone}`} role="status" aria-label="Health">
          <span class="dot" />
          {health.title}
        </p>
        <ThemeButton />
      </aside>
      <main ref={main} tabIndex={-1}>
        {route.page !== "cluster" && <Headline pulse={pulse} />}
        <Content key={route.page} route={route} pulse={pulse} />
      </main>
    </>
  );
}

/** Shows the current page, or a message if the browser is not logged in or the page has thrown an error. */
function Content({ route, pulse }: { readonly route: Route; readonly pulse: Pulse }): VNode {
  const [thrown] = useErrorBoundary(reportError) as [unknown, unknown];
  if (pulse.overview.error?.status === 401) {
    return (
      <Placard icon="leases" title="This browser is not logged in">
        Open the address that the console printed when it started. Its token changes with each
        start.
      </Placard>
    );
  }
  if (thrown instanceof Error) {
    return (
      <Placard icon="problem" title="Could not show this page">
        Reload the page, and please report this error: {thrown.message}
      </Placard>
    );
  }
  switch (route.page) {
    case "cluster":
      return <ClusterPage query={route.query} pulse={pulse} />;
    case "keys":
      return <KeysPage query={route.query} />;
    case "usage":
      return <UsagePage query={route.query} pulse={pulse} />;
    case "leases":
      return <LeasesPage query={route.query} />;
  }
}

function ThemeButton(): VNode {
  const [theme, setTheme] = useState(
    () => THEMES.find((one) => one === stored("theme")) ?? "system",
  );
  useLayoutEffect(() => {
    document.documentElement.dataset["theme"] = theme;
  }, [theme]);
  const onClick = (): void => {
    const next = THEMES[THEMES.indexOf(theme) + 1] ?? "system";
    store("theme", next);
    setTheme(next);
  };
  return (
    <button class="theme" onClick={onClick} aria-label={`Theme: ${theme}`}>
      <Icon name="theme" />
      <span>Theme: {theme}</span>
    </button>
  );
}

/** Handles the keyboard shortcuts: a digit opens the page with that number, and "/" focuses the search field. */
function onShortcut(event: KeyboardEvent): void {
  const { key, target, altKey, ctrlKey, metaKey } = event;
  if (altKey || ctrlKey || metaKey || target instanceof HTMLInputElement) return;
  const page = PAGES[Number(key) - 1];
  const search = document.querySelector<HTMLInputElement>("input[type=search]");
  if (page !== undefined) location.assign(linkTo(page));
  else if (key === "/" && search !== null) search.focus();
  else return;
  event.preventDefault();
}
