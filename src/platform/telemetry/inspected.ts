import { inspect } from 'node:util'
import {
  describeCauses,
  describeError,
  examinedPartOf,
  hideSecrets,
  printableLines,
  shortened,
} from '../base/index.ts'

const LENGTH_MAX = 6_000
const CAUSES_MAX = 3

/** The detail of a warning: an error with its stack and properties, but without credentials. Never throws. */
export function inspected(error: unknown): string {
  const description = describeError(error)
  try {
    const text = printableWithin(inspect(error))
    // `inspect` stops at the second cause, and a long message would displace even the first.
    return describeCauses(error) === '' ? text : `${description}\n${text}`
  } catch {
    return description
  }
}

/** Like `inspected`, with the stacks of the error and its causes but without the properties, in which drivers keep parameters. */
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
