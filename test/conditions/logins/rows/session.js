import { connect } from 'fenbu/session'
import { closing } from '../../cell.js'
import { onEngines } from '../accounts.js'

export const rows = onEngines('sessions', ['postgres', 'mysql', 'redis', 'fenbu'], {
  covers: ['session connect'],
  gate: { mysql: ['a wrong database'], postgres: ['a wrong login'] },
  async open(url, options) {
    const sessions = closing(await connect(url, { namespace: 'shop', ...options }))
    return { use: () => sessions.create({}) }
  },
})
