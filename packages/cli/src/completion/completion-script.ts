/**
 * Each script calls `berth completion`, which prints one candidate per line, optionally with a tab and a description.
 */

export const shells = ["bash", "zsh", "fish"] as const;
export type Shell = (typeof shells)[number];

/** Printed as the only line when a file name is expected, so that the shell uses its own file completion. */
export const anyFile = ":file";

export const completionScripts: Readonly<Record<Shell, string>> = {
  bash: `# bash completion for berth
_berth() {
  local word
  COMPREPLY=()
  while IFS=$'\\t' read -r word _; do
    if [[ $word == ${anyFile} ]]; then
      compopt -o filenames 2> /dev/null
      mapfile -t COMPREPLY < <(compgen -f -- "\${COMP_WORDS[COMP_CWORD]}")
    else
      printf -v word %q "$word"
      COMPREPLY+=("$word")
    fi
  done < <(berth completion bash -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2> /dev/null)
}
complete -F _berth berth
`,
  zsh: `#compdef berth
# zsh completion for berth
_berth() {
  local -a offers
  offers=(\${(f)"$(berth completion zsh -- "\${(@)words[2,CURRENT]}" 2> /dev/null)"})
  if [[ $offers[1] == ${anyFile} ]]; then _files; return; fi
  offers=(\${\${offers//:/\\\\:}/$'\\t'/:})
  _describe berth offers
}
if [ "$funcstack[1]" = _berth ]; then _berth "$@"; else compdef _berth berth; fi
`,
  fish: `# fish completion for berth
function __berth_offers
  set -l current (commandline -ct)
  set -l offers (berth completion fish -- (commandline -opc)[2..] "$current" 2> /dev/null)
  if test "$offers[1]" = ${anyFile}
    __fish_complete_path "$current"
  else
    string join \\n -- $offers
  end
end
complete -c berth -f -a '(__berth_offers)'
`,
};
