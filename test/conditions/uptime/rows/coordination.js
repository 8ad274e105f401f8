import assert from 'node:assert/strict'
import { connect } from 'fenbu/coordination'
import { closing } from '../../cell.js'
import { onEach } from '../engines.js'
import { ignore, members } from '../setups.js'

const DATA = Uint8Array.of(1)
const methods = (names) =>
  names.split(' ').map((name) => `protocols ${name[0].toUpperCase()}${name.slice(1)}Method.${name}`)

export const rows = {
  ...onEach(['fenbu'], 'znodes and watches', {
    covers: [...methods('watch exists get set children delete'), 'coordination CoordinationClient.ensure'],
    reconnects: true,
    open(url) {
      const client = closing(connect(url))
      async function run(name, signal) {
        const path = `/${name}`
        await assert.rejects(client.get(path, { signal }), { code: 'COORDINATION_NO_NODE' })
        const changes = await client.watch(path, { signal })
        await client.exists(path, { signal, watch: () => name })
        await client.ensure(path, DATA, { signal })
        await client.children(path, { signal, watch: () => name })
        await client.set(path, DATA, { signal })
        await client.delete(path, { signal })
        await changes.close()
      }
      return { run }
    },
  }),
  ...onEach(['fenbu'], 'new sessions', {
    covers: [...methods('create'), ...members('coordination CoordinationClient', 'onState')],
    open: (url) => ({
      async run(name, signal) {
        const client = connect(url)
        client.onState(ignore)
        await client.create(`/${name}`, DATA, { mode: 'ephemeral', signal })
        await client.exists(`/${name}/never`, { watch: ignore })
        await client.watch(`/${name}`, { signal })
        await client.close()
      },
    }),
  }),
}
