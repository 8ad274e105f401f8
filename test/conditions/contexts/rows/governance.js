import { govern } from 'fenbu/governance'
import { IN_GATE } from '../members.js'

export const rows = {
  run: {
    covers: ['governance Guard.run(fn)(context)'],
    members: 'signal attempt',
    gate: IN_GATE,
    run: (take) => govern({}).run(take),
  },
}
