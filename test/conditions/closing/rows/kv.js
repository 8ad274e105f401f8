import { connect, connectDataSets } from 'fenbu/kv'
import { NAME, onEach } from '../setups.js'

export const rows = {
  ...onEach(['fenbu', 'etcd'], 'data sets', {
    covers: ['kv DataSets.close'],
    async open(url) {
      const sets = connectDataSets(url)
      await sets.open(NAME).watch({ prefix: '' })
      return { handle: sets, use: () => sets.open(NAME).put('key', 1) }
    },
  }),
  ...onEach(['cluster'], 'the byte map', {
    covers: ['kv KvClient.close'],
    async open(url) {
      const map = await connect(url)
      return { handle: map, use: () => map.put(NAME, Uint8Array.of(1)) }
    },
  }),
}
