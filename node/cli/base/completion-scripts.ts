/**
 * The scripts by which shells complete `quorate`. At each Tab they run `quorate completion next` with the words so far, which
 * prints one line for each candidate: the word, a tab, and its help text. A candidate that ends in `=` is a flag that still needs
 * its value, so the scripts for bash and zsh add no space after it.
 */
import { shellWord } from "../../../src/base/shell-word.ts";
import { pathToType } from "./greeting.ts";

const BASH = `# Load it in ~/.bashrc: source <(quorate completion bash)
_quorate() {
  local line="\${COMP_LINE:0:COMP_POINT}" word words
  read -ra words <<<"$line"
  [[ $line == *[[:space:]] ]] && words+=("")
  local typed="\${words[\${#words[@]} - 1]}"
  # Bash replaces only what follows the last = or : of a word.
  local kept="\${typed%"\${typed##*[=:]}"}"
  COMPREPLY=()
  while IFS=$'\\t' read -r word _; do
    COMPREPLY+=("\${word#"$kept"}")
  done < <("$1" completion next "\${words[@]:1}" 2>/dev/null)
  [[ \${COMPREPLY[0]-} == *= ]] && compopt -o nospace 2>/dev/null
}
complete -o default -F _quorate quorate
`;

const ZSH = `#compdef quorate
# Load it in ~/.zshrc, after compinit: source <(quorate completion zsh)
_quorate() {
  local line item
  local -a plain valued
  for line in "\${(@f)$("\${words[1]}" completion next "\${(@)words[2,CURRENT]}" 2>/dev/null)}"; do
    [[ -z $line ]] && continue
    item="\${\${line%%$'\\t'*}//:/\\\\:}:\${line#*$'\\t'}"
    if [[ $line == *=$'\\t'* ]]; then valued+=("$item"); else plain+=("$item"); fi
  done
  if ((\${#plain} + \${#valued} == 0)); then
    _files
  else
    _describe quorate plain -- valued -S ''
  fi
}
if [[ \${zsh_eval_context[-1]} == loadautofunc ]]; then _quorate "$@"; else compdef _quorate quorate; fi
`;

const FISH = `# Load it in ~/.config/fish/config.fish: quorate completion fish | source
function __quorate_complete
    set -l typed (commandline -ct)
    set -l words (commandline -opc) "$typed"
    set -l found ($words[1] completion next $words[2..-1] 2>/dev/null)
    if test (count $found) -gt 0
        printf '%s\\n' $found
    else
        __fish_complete_path "$typed"
    end
end
complete -c quorate -f -a '(__quorate_complete)'
`;

export const SCRIPTS: Readonly<Record<string, string>> = { bash: BASH, zsh: ZSH, fish: FISH };

/**
 * Returns shell code that defines `quorate` as a function if it is missing, because a shell completes only commands that it
 * can run.
 */
function definitionFor(shell: string): string {
  const program = [process.execPath, process.argv[1] ?? ""].map(shellWord).join(" ");
  return shell === "fish"
    ? `if not type -q quorate; function quorate; ${program} $argv; end; end\n`
    : `command -v quorate >/dev/null || quorate() { ${program} "$@"; }\n`;
}

/** Returns the completion script for a shell, or null if the shell is not supported. */
export function scriptOf(shell: string): string | null {
  const script = Object.hasOwn(SCRIPTS, shell) ? SCRIPTS[shell] : undefined;
  if (script === undefined) return null;
  return pathToType() === null ? script : script + definitionFor(shell);
}
