import { closing } from '../../cell.js'
import { BY_URL } from '../clients.js'
import { firstStart, onEngines, sameCall } from '../scenario.js'

const WRITE = /(into|update) \S*fenbu_(id|lock_record)/

const open = async ({ url }) => closing((await import('fenbu/id')).connect(url))

const row = (source) => ({
  covers: [`id IdSources.${source}`, 'id Ids.take'],
  clients: BY_URL,
  run: sameCall(open, WRITE, (ids, name) => ids[source](name).take()),
})

export const rows = onEngines({
  'first start': {
    covers: ['id connect'],
    clients: BY_URL,
    run: firstStart(async (process) => (await open(process)).strict('orders').take()),
  },
  segment: row('segment'),
  strict: row('strict'),
})
