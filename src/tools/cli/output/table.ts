import stringWidth from 'string-width'
import { escapeControls } from '../../../platform/base/index.ts'

export function printTable(heading: readonly string[], rows: readonly (readonly string[])[]): void {
  process.stdout.write(formatTable(heading, rows, process.stdout.isTTY === true))
}

/** Formats a table: aligned columns for a terminal, tab-separated otherwise. */
export function formatTable(
  heading: readonly string[],
  rows: readonly (readonly string[])[],
  terminal: boolean,
): string {
  const lines = [heading, ...rows].map((cells) => cells.map(escapeControls))
  if (!terminal) return lines.map((cells) => `${cells.join('\t')}\n`).join('')
  const widths = heading.map((_, at) => Math.max(...lines.map((cells) => stringWidth(cells[at] ?? ''))))
  return lines
    .map(
      (cells) =>
        `${cells
          .map((cell, at) => padded(cell, widths[at]!))
          .join('  ')
          .trimEnd()}\n`,
    )
    .join('')
}

function padded(cell: string, width: number): string {
  return cell + ' '.repeat(width - stringWidth(cell))
}
