#compdef cairn
# Completion of cairn(1) for zsh. tools/cairn/completion/README.md describes the answer.

local program=${${(Q)words[1]}/#\~\//$HOME/} line
local -a answer first whole open
answer=("${(@f)$($program __complete "${(j: :)words[1,CURRENT-1]} $QIPREFIX$IPREFIX$PREFIX" 2>/dev/null)}")
first=("${(@ps:\t:)answer[1]}")
[[ -z $first[2] ]] || compset -P "*${first[2][-1]}"
case $first[1] in
  files) _files ;;
  dirs) _directories ;;
  words)
    for line in ${answer[2,-1]}; do
      if [[ ${line%%$'\t'*} == *= ]]; then
        open+=(${line%%$'\t'*})
      else
        # _describe takes NAME:DESCRIPTION, with backslashes as escapes.
        whole+=(${${${${line//\\/\\\\}//:/\\:}%$'\t'}/$'\t'/:})
      fi
    done
    _describe cairn whole -- open -S ''
    ;;
esac
