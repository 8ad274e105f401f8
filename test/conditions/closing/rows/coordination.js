import { connect } from 'fenbu/coordination'
import { NAME, onEach } from '../setups.js'

const OPTIONS = { sessionTimeoutMs: 40_000 }

export const rows = {
  ...onEach(['fenbu'], 'a client', {
    covers: ['coordination CoordinationClient.close'],
    open(url) {
      const client = connect(url, OPTIONS)
      return { handle: client, use: () => client.ensure(`/${NAME}`) }
    },
  }),
  ...onEach(['fenbu'], 'a persistent watch', {
    covers: ['protocols Changes.close'],
    conditions: ['idle'],
    async open(url) {
      const client = connect(url, OPTIONS)
      return { handle: await client.watch(`/${NAME}`), beneath: [client] }
    },
  }),
}
