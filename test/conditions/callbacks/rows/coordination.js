import { connect } from 'fenbu/coordination'
import { startServer } from 'fenbu/testing'
import { closing, until } from '../../cell.js'
import { listener, uncaught } from '../kinds.js'

async function openTree() {
  const server = closing(await startServer({ only: ['coordination'] }))
  const tree = closing(connect(server.url))
  await tree.ensure('/price')
  return { server, tree, change: async () => void (await tree.set('/price', Buffer.from('1'))) }
}

export const rows = {
  'one-shot watch': uncaught(['protocols WatchOptions.watch'], async (watch) => {
    const { tree, change } = await openTree()
    return () => tree.get('/price', { watch }).then(change)
  }),
  'persistent watch': listener(
    ['protocols PersistentWatchOptions.listener'],
    'listener of a watch',
    async (fn) => {
      const { tree, change } = await openTree()
      await tree.watch('/price', { listener: fn })
      return change
    },
  ),
  onState: uncaught(['coordination CoordinationClient.onState(listener)'], async (fn) => {
    const { server, tree } = await openTree()
    tree.onState(fn)
    return async () => {
      await server.faults.dropConnections()
      await until('reconnection', () => tree.exists('/price').catch(() => false))
    }
  }),
}
