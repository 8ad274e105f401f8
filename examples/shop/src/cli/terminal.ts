// A namespace import: on an old Node, a missing named export would hide the error about the Node version.
import * as util from 'node:util'

type Format = Parameters<typeof util.styleText>[0]

/** Output for people: coloured on a terminal, plain text in a pipe or when NO_COLOR is set. Control characters are escaped. */
export interface Terminal {
  line(text?: string, format?: Format): void
  /** A heading above what follows. */
  heading(text: string): void
  /** A step that is done. */
  done(text: string): void
  warn(text: string): void
  /** A line of output from a child process. */
  from(source: string, text: string): void
  /** Replaces itself on a terminal; prints nothing in a pipe. */
  progress(text: string): void
}

export function createTerminal(stream: NodeJS.WriteStream = process.stdout): Terminal {
  const coloured = wantsColour(stream)
  let inProgress = false

  const style = (format: Format, text: string): string => (coloured ? util.styleText(format, text) : text)
  const write = (text: string): void => {
    stream.write(`${inProgress ? CLEAR_LINE : ''}${text}\n`)
    inProgress = false
  }
  return {
    line: (text = '', format) => write(format ? style(format, escapeLines(text)) : escapeLines(text)),
    heading: (text) => write(`\n${style('bold', escapeControls(text))}`),
    done: (text) => write(`  ${style('green', '✓')} ${escapeControls(text)}`),
    warn: (text) => write(`  ${style('yellow', '!')} ${escapeControls(text)}`),
    from: (source, text) => write(`  ${style('dim', `${source.padEnd(9)}│`)} ${escapeControls(text)}`),
    progress(text) {
      if (!stream.isTTY) return
      stream.write(`${CLEAR_LINE}  ${style('dim', escapeControls(text))}`)
      inProgress = true
    },
  }
}

/** Writes control characters as JSON escapes, so that text from a customer or an engine cannot command the terminal. */
export function escapeControls(text: string): string {
  return text.replace(
    /[\p{Cc}\u2028\u2029\u202a-\u202e\u2066-\u2069]/gu,
    (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
}

/** The same for text of several lines. */
export function escapeLines(text: string): string {
  return text.split('\n').map(escapeControls).join('\n')
}

const CLEAR_LINE = '\r\x1b[2K'

/** https://no-color.org, and FORCE_COLOR as in Node itself. */
function wantsColour(stream: NodeJS.WriteStream): boolean {
  const { NO_COLOR, FORCE_COLOR } = process.env
  if (FORCE_COLOR !== undefined) return FORCE_COLOR !== '0' && FORCE_COLOR !== 'false'
  return stream.isTTY === true && (NO_COLOR === undefined || NO_COLOR === '')
}
