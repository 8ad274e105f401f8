import { connect } from 'fenbu/coordination'
import { onEach, optionsOf } from '../setups.js'

const DATA = new Uint8Array()

/** `placeOf` gets a client that has not connected yet, a path, and a function that looks for that path. */
function onClient(title, placeOf, row) {
  return onEach(['fenbu'], title, {
    ...row,
    codes: ['COORDINATION_REQUEST_TIMEOUT', 'COORDINATION_CONNECTION_LOSS'],
    open({ url, direct, name, own }) {
      const path = `/${name}`
      return placeOf(own(connect(url, { sessionTimeoutMs: 60_000 })), path, (below = '') =>
        own(connect(direct)).exists(path + below),
      )
    },
  })
}

export const rows = {
  ...onClient(
    'create',
    (client, path, happened) => ({ call: (options) => client.create(path, DATA, options), happened }),
    { covers: optionsOf('protocols CallOptions') },
  ),
  ...onClient('ensure', (client, path, exists) => ({
    call: (options) => client.ensure(`${path}/a`, DATA, options),
    happened: () => exists('/a'),
  })),
  ...onClient('a linearizable read', (client) => ({
    call: (options) => client.get('/', { linearizable: true, ...options }),
  })),
  ...onClient('watch', (client, path) => ({
    call: (options) => client.watch(path, options),
    undo: (changes) => changes.close(),
    // The server may keep the watch of a failed call, which `unwatch` removes.
    isLeft: async () =>
      (await client.isWatched(path)) &&
      client.unwatch(path).then(
        () => true,
        () => true,
      ),
  })),
  ...onClient('ready', (client) => ({ call: (options) => client.ready(options) })),
  ...onClient('serverVersion', (client) => ({ call: (options) => client.serverVersion(options) })),
}
