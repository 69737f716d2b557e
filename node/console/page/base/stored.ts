/**
 * Saves the page's settings in the browser's storage. If the browser forbids that, the settings last until the page is reloaded.
 */
type Name = "token" | "theme";

const unsaved = new Map<Name, string>();

export function stored(name: Name): string | null {
  try {
    return unsaved.get(name) ?? localStorage.getItem(`quorate-${name}`);
  } catch {
    return null;
  }
}

export function store(name: Name, value: string): void {
  try {
    localStorage.setItem(`quorate-${name}`, value);
  } catch {
    unsaved.set(name, value);
  }
}
