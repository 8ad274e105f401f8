import { connect } from 'fenbu/session'
import { closing } from '../../cell.js'
import { onEach } from '../engines.js'
import { members } from '../setups.js'

/** The records of ended sessions stay until they expire. */
const ENDED = { keeps: { engineObjects: [1, 5] } }

export const rows = onEach(['fenbu', 'redis', 'postgres', 'mysql'], 'logins and logouts', {
  covers: [
    ...members('session Sessions', 'create load listOf destroyAllOf'),
    ...members('session Session', 'save regenerate'),
  ],
  on: { redis: { reconnects: true }, postgres: ENDED, mysql: ENDED },
  async open(url) {
    const sessions = closing(await connect(url, { timeoutMs: 30_000 }))
    async function run(userId) {
      const session = await sessions.load((await sessions.create({ userId })).id)
      await session.regenerate()
      Object.assign(session.data, { userId, visits: 1 })
      await session.save()
      await sessions.listOf(userId)
      await sessions.destroyAllOf(userId)
    }
    return { run }
  },
})
