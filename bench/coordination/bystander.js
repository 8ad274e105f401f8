// An idle process, whose stalls are caused by the machine alone.
import { reportStops } from '../harness/stops.js'

reportStops()
