// The `fenbu` command, which tells its parent how long it has stood still.

import { reportStops } from '../harness/stops.js'

reportStops()
process.channel?.unref()
await import('../../dist/cli/main.js')
