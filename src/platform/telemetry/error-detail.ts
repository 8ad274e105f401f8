import { describeError, examinedPartOf, hideSecrets, printableLines, shortened } from '../base/index.ts'

const LENGTH_MAX = 6_000
const CAUSES_MAX = 3

/**
 * The detail of a warning: the description of an error, with its stack and those of its causes. It leaves out the properties, in which
 * drivers and HTTP clients keep parameters. Never throws.
 */
export function describedWithStack(error: unknown): string {
  const lines: string[] = []
  try {
    for (let [each, depth] = [error, 0]; each && depth <= CAUSES_MAX; each = Object(each).cause, depth++) {
      const frames = String(Object(each).stack).match(/^ +at .*$/gm) ?? []
      lines.push(...(frames.length > 0 && depth > 0 ? ['  in its cause:'] : []), ...frames)
    }
  } catch {
    // A getter has thrown. The description does not need it.
  }
  return lines.length === 0
    ? describeError(error)
    : `${describeError(error)}\n${printableWithin(lines.join('\n'))}`
}

function printableWithin(text: string): string {
  return printableLines(shortened(hideSecrets(examinedPartOf(text, 2 * LENGTH_MAX)), LENGTH_MAX))
}
