import { escapeControls, stringifyExactJson } from '../../../platform/base/index.ts'
import { cliError } from '../errors.ts'

// Every command writes through this file or `table.ts`. Names, values and error messages come from clients and engines,
// so each line is escaped: it can neither send a command to the terminal nor add a line or a column.

/** Writes lines to stdout. Returns false if the caller should wait for `drain`. */
export function print(...lines: readonly string[]): boolean {
  return process.stdout.write(textOf(lines))
}

/** Writes lines to stderr. */
export function printMessage(...lines: readonly string[]): void {
  process.stderr.write(textOf(lines))
}

/** Writes a question to stderr, without a line break. */
export function printPrompt(prompt: string): void {
  process.stderr.write(escapeControls(prompt))
}

/** Writes one line of tab-separated cells. */
export function printRow(cells: readonly string[]): void {
  process.stdout.write(`${cells.map(escapeControls).join('\t')}\n`)
}

/** Writes a JSON document; `indent` 0 puts it on one line. */
export function printJson(value: unknown, indent: number = 2): void {
  printText(stringifyExactJson(value, { indent })?.text ?? 'null')
}

/** Writes text whose line breaks are its own formatting, such as JSON. Returns false as `print` does. */
export function printText(text: string): boolean {
  return process.stdout.write(textOf(text.split('\n')))
}

/** Writes the content of a message or znode: unchanged to a pipe or file, and as escaped lines to a terminal. */
export function printData(data: Uint8Array | string): void {
  if (!process.stdout.isTTY) process.stdout.write(typeof data === 'string' ? data : Buffer.from(data))
  else if (data.length > 0) printText(Buffer.from(data).toString().replace(/\n$/, ''))
}

/** Writes a line of JSON, and resolves when it has reached the operating system. Fails with `CLI_OUTPUT_FAILED`. */
export async function saveJsonLine(value: object): Promise<void> {
  // Node does not report a partial write to a file. If the disk fills up within the line, the write of its end fails.
  for (const text of [escapeControls(JSON.stringify(value)), '\n'])
    await new Promise<void>((resolve, reject) => {
      process.stdout.write(text, (error) => (error ? reject(outputError(error)) : resolve()))
    })
}

export function outputError(cause: Error): Error {
  return cliError('CLI_OUTPUT_FAILED', `standard output cannot be written: ${cause.message}`, { cause })
}

function textOf(lines: readonly string[]): string {
  return lines.map((line) => `${escapeControls(line)}\n`).join('')
}
