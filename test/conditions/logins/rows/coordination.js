import { connect } from 'fenbu/coordination'
import { closing } from '../../cell.js'
import { onEngines } from '../accounts.js'

export const rows = onEngines('a client', ['fenbu'], {
  covers: ['coordination connect'],
  async open(url, options) {
    const client = closing(connect(url, options))
    return { use: () => client.exists('/'), problem: () => client.problem }
  },
})
