import { connect, connectDataSets } from 'fenbu/kv'
import { ABORTS, onEach, optionsOf } from '../setups.js'

const ENGINES = ['fenbu', 'etcd']
const codes = ['KV_TIMEOUT', 'KV_UNKNOWN', 'KV_UNAVAILABLE']

/** `placeOf` gets the same data set behind the network and without it. */
const onSet =
  (placeOf, options = { consistency: 'cp' }) =>
  ({ url, direct, name, own }) =>
    placeOf(...[url, direct].map((each) => own(connectDataSets(each)).open(name, options)))

export const rows = {
  ...onEach(ENGINES, 'put', {
    covers: optionsOf('kv DataCallOptions'),
    codes,
    open: onSet((set, other) => ({
      call: (options) => set.put('key', 1, { ttlMs: 60_000, ...options }),
      happened: () => other.get('key'),
    })),
  }),
  ...onEach(ENGINES, 'list', { codes, open: onSet((set) => ({ call: (options) => set.list(options) })) }),
  ...onEach(ENGINES, 'watch', {
    covers: ['kv CpWatchOptions.signal'],
    conditions: ABORTS,
    answers: [0, 1],
    open: onSet((set) => ({
      async call({ signal }) {
        await (await set.watch({ signal }))[Symbol.asyncIterator]().next()
      },
    })),
  }),
  ...onEach(ENGINES, 'ready', {
    codes,
    open: ({ url, own }) => ({ call: (options) => own(connectDataSets(url)).ready(options) }),
  }),
  ...onEach(['fenbu'], 'increment', {
    codes,
    open: onSet(
      (set, other) => ({ call: (options) => set.increment(1, options), happened: () => other.get() }),
      { consistency: 'ap', type: 'counter' },
    ),
  }),
  ...onEach(['cluster'], 'put of the byte map', {
    covers: ['kv KvCallOptions.timeoutMs'],
    conditions: ['timeout'],
    codes,
    async open({ url, direct, name, own }) {
      const map = own(await connect(url))
      return {
        call: ({ timeoutMs }) => map.put(name, Uint8Array.of(1), { timeoutMs }),
        happened: async () => own(await connect(direct)).get(name),
      }
    },
  }),
}
