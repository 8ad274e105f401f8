import { closing } from '../../cell.js'
import { BY_URL } from '../clients.js'
import { firstStart, onEngines } from '../scenario.js'

const WRITE = /(into|update|delete .*?from) \S*fenbu_session/

const open = async ({ url }) =>
  closing(await (await import('fenbu/session')).connect(url, { namespace: 'shop' }))

/** Both processes make `call` with the same session. Another session has expired. */
const row = (name, call) => ({
  covers: [`session ${name}`],
  clients: BY_URL,
  async run(scenario) {
    const healthy = await open(scenario.healthy)
    const lost = await open(scenario.lost)
    await lost.create({ userId: 'expired' })
    await scenario.query('update fenbu_session set delete_at = 1')
    const { id } = await healthy.create({ userId: 'lost', visits: 0 })

    await scenario.vanish(WRITE, () => call(lost, id))
    return { unrelated: (userId) => healthy.create({ userId }), takeOver: () => call(healthy, id) }
  },
})

export const rows = onEngines({
  'first start': {
    covers: ['session connect'],
    clients: BY_URL,
    run: firstStart(async (process) => (await open(process)).create({ visits: 0 })),
  },
  create: row('Sessions.create', (sessions) => sessions.create({ userId: 'lost' })),
  save: row('Session.save', async (sessions, id) => {
    const session = await sessions.load(id)
    session.data.visits++
    await session.save()
  }),
  regenerate: row('Session.regenerate', async (sessions, id) => (await sessions.load(id))?.regenerate()),
  destroy: row('Sessions.destroy', (sessions, id) => sessions.destroy(id)),
  destroyAllOf: row('Sessions.destroyAllOf', (sessions) => sessions.destroyAllOf('lost')),
  sweep: row('Sessions.sweep', (sessions) => sessions.sweep()),
})
