import { WARNING_TYPES } from '../../dist/platform/telemetry/warning-types.js'
import { GENERATED, table } from './markdown.js'

const INTRODUCTION = `${GENERATED}
# Warnings

fenbu warns of a problem that reaches no caller. A [logger](../guide/application.md#logging) gets the warning as a record whose field \`type\` is one of
the types below, or as an event of its own. Without a logger, it is a process warning with that \`name\`. An unexpected error, such as a failed
\`accept\`, is a process warning with the name of that error.

Each message names the object and the cause. The table gives the usual cause of each type.

`

/** The warnings page, from the table of the compiled source. */
export function warningsPage() {
  const rows = Object.entries(WARNING_TYPES).map(([type, { meaning, remedy }]) => [
    `\`${type}\``,
    meaning,
    remedy,
  ])
  return `${INTRODUCTION}${table(['type', 'what happened', 'what to do'], rows)}\n`
}
