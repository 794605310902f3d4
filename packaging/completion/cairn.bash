# Completion of cairn(1) for bash. tools/cairn/completion/README.md describes the answer.

_cairn() {
  local program=${1/#\~\//$HOME/} answer line kind typed rest
  mapfile -t answer < <("$program" __complete "${COMP_LINE:0:COMP_POINT}" 2>/dev/null)
  kind=${answer[0]%%$'\t'*} typed=${answer[0]##*$'\t'}
  COMPREPLY=()
  case $kind in
    files) compopt -o default ;;
    dirs) compopt -o dirnames ;;
  esac
  for line in "${answer[@]:1}"; do
    # Bash has its own idea of where the word begins, so keep its word ($2), and add the rest.
    line=${line%%$'\t'*}
    rest=${line#"$typed"}
    [[ -z $rest ]] || printf -v rest %q "$rest"
    COMPREPLY+=("$2$rest")
  done
  [[ ${#COMPREPLY[@]} != 1 || ${COMPREPLY[0]} != *= ]] || compopt -o nospace
}
complete -F _cairn cairn
