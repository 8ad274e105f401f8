import { escapeControls } from './escape.ts'
import { formatTable } from './table.ts'

// Every command writes through this file. Names, values and error messages come from clients and engines, so each line
// is escaped here: it can neither send a command to the terminal nor add a line or a column.

/** Writes lines to stdout. Returns false if the caller should wait for `drain`. */
export function print(...lines: readonly string[]): boolean {
  return process.stdout.write(textOf(lines))
}

/** Writes lines to stderr. */
export function printMessage(...lines: readonly string[]): void {
  process.stderr.write(textOf(lines))
}

/** Writes one line of tab-separated cells. */
export function printRow(cells: readonly string[]): void {
  process.stdout.write(formatTable(cells, [], false))
}

export function printTable(heading: readonly string[], rows: readonly (readonly string[])[]): void {
  process.stdout.write(formatTable(heading, rows, process.stdout.isTTY === true))
}

/** Writes a JSON document; `indent` 0 puts it on one line. */
export function printJson(value: unknown, indent: number = 2): void {
  printText(JSON.stringify(value, undefined, indent) ?? 'null')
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

/** Resolves when everything written to stdout has reached the operating system, and rejects if it cannot. */
export function flushOutput(): Promise<void> {
  return new Promise((resolve, reject) => {
    process.stdout.write('', (error) => (error ? reject(error) : resolve()))
  })
}

function textOf(lines: readonly string[]): string {
  return lines.map((line) => `${escapeControls(line)}\n`).join('')
}
