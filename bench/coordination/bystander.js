// A process that does nothing: how long it stands still is the machine's doing.
import { reportStops } from '../harness/stops.js'

reportStops()
