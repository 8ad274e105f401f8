import { connect } from 'fenbu/session'
import { onEach } from '../setups.js'

export const rows = onEach(['postgres', 'mysql', 'redis', 'fenbu'], 'sessions', {
  covers: ['session Sessions.close'],
  async open(url) {
    const sessions = await connect(url, { namespace: 'shop' })
    return { handle: sessions, use: () => sessions.create({}) }
  },
})
