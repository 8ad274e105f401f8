import { connectDataSets } from 'fenbu/kv'
import { closing } from '../../cell.js'
import { onEngines } from '../accounts.js'

export const rows = onEngines('a data set', ['fenbu'], {
  covers: ['kv connectDataSets'],
  gate: { fenbu: ['a wrong login'] },
  async open(url, options) {
    const prices = closing(connectDataSets(url, options)).open('prices')
    return { use: () => prices.put('HHKB', 1) }
  },
})
