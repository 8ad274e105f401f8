/** Flags by name, without dashes. `true` is a flag without a value, a list repeats the flag, and `false` leaves it out. */
export type CommandFlags = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>

/** `posix` is `sh` and `bash`; `windows` is `cmd` and PowerShell. */
type Shell = 'posix' | 'windows'

/** Linux refuses to start a program with an argument of this many bytes (`MAX_ARG_STRLEN`). */
const ARGUMENT_BYTES_MAX = 128 * 1024

/** A NUL ends an argument, and a lone surrogate has no UTF-8 form. */
const NO_ARGUMENT = /[\0\p{Cs}]/u
/**
 * Characters that a terminal acts on even inside quotes (Ctrl-U erases the line), that are invisible or reorder the text, or
 * that a browser copies as a plain space.
 */
const UNPRINTABLE = /(?! )[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}]/u
/** The same, and the characters that are special to `printf`, to the quotes around its format, or to bash's history. */
const ESCAPED_IN_FORMAT = new RegExp(`${UNPRINTABLE.source}|[\\\\%'"!]|^-`, 'gu')
/** Words that need no quotes. zsh expands a leading `=`. */
const BARE = /^(?!=)[\p{L}\p{N}_./:,@+=-]+$/u

/** `$(…)` drops the line breaks at the end of its output, so those come from a variable that ends with a dot. */
const DEFINE_NEWLINE = String.raw`fenbu_nl=$(printf '\n.'); `
// biome-ignore lint/suspicious/noTemplateCurlyInString: this is shell syntax
const NEWLINE = '"${fenbu_nl%.}"'

/**
 * A command for a person to paste into a shell: one line of printable text that passes exactly these arguments. Returns
 * undefined if no command can. Nothing is hidden here, so the caller removes the credentials from URLs.
 *
 * `program` is fixed text such as `fenbu mq get`. It is empty for flags that the reader adds to a command.
 */
export function shellCommand(
  program: string,
  operands: readonly string[],
  flags: CommandFlags = {},
  shell: Shell = 'posix',
): string | undefined {
  const args = argumentsOf(operands, flags)
  const words = args.map(shell === 'posix' ? posixWord : windowsWord)
  if (words.includes(undefined)) return undefined

  const line = [program, ...words].join(' ').trimStart()
  if (!args.some((argument) => argument.endsWith('\n'))) return line
  return program === '' ? undefined : DEFINE_NEWLINE + line
}

/** `shellCommand` for a message. If there is no command, it returns a remark that a shell would refuse to run. */
export function commandHint(...given: Parameters<typeof shellCommand>): string {
  return shellCommand(...given) ?? `${given[0]} … (the arguments cannot be written for a shell)`.trimStart()
}

/** An operand or a value that begins with a dash must not be read as a flag. */
function argumentsOf(operands: readonly string[], flags: CommandFlags): readonly string[] {
  const options = Object.entries(flags).flatMap(([name, given]) =>
    [given ?? false].flat().flatMap((value) => {
      if (typeof value === 'boolean') return value ? `--${name}` : []
      return `${value}`.startsWith('-') ? `--${name}=${value}` : [`--${name}`, `${value}`]
    }),
  )
  const needsSeparator = operands.some((operand) => operand.startsWith('-'))
  return needsSeparator ? [...options, '--', ...operands] : [...operands, ...options]
}

function posixWord(text: string): string | undefined {
  if (NO_ARGUMENT.test(text) || utf8Of(text).length >= ARGUMENT_BYTES_MAX) return undefined
  if (!UNPRINTABLE.test(text)) return BARE.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`

  // dash has no $'…', so printf writes the unprintable characters.
  let end = text.length
  while (text[end - 1] === '\n') end--
  const format = text.slice(0, end).replace(ESCAPED_IN_FORMAT, printfEscape)
  return (end === 0 ? '' : `"$(printf '${format}')"`) + NEWLINE.repeat(text.length - end)
}

function printfEscape(character: string): string {
  if (character === '\n') return '\\n'
  return utf8Of(character)
    .map((byte) => `\\${byte.toString(8).padStart(3, '0')}`)
    .join('')
}

function utf8Of(text: string): readonly number[] {
  const bytes = encodeURIComponent(text).match(/%..|./g) ?? []
  return bytes.map((byte) => (byte.length === 1 ? byte.charCodeAt(0) : Number.parseInt(byte.slice(1), 16)))
}

/** The two shells have no escape in common, so a text that either would expand inside double quotes has no word. */
function windowsWord(text: string): string | undefined {
  if (/^[\p{L}\p{N}_./:\\-]+$/u.test(text) && !UNPRINTABLE.test(text)) return text
  const isUnsafe = NO_ARGUMENT.test(text) || UNPRINTABLE.test(text) || /["“”„%$`]|\\$/.test(text)
  return isUnsafe ? undefined : `"${text}"`
}
