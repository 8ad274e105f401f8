// The `fenbu` command, which also reports its event-loop delays to its parent.

import { reportStops } from '../harness/stops.js'

reportStops()
process.channel?.unref()
await import('../../dist/cli/main.js')
