import assert from 'node:assert/strict'
import { connectDataSets } from 'fenbu/kv'
import { closing } from '../../cell.js'
import { onEach } from '../engines.js'
import { members } from '../setups.js'

const using = (run) => (url) => {
  const sets = closing(connectDataSets(url))
  return { run: (name, signal) => run(sets, name, { signal }) }
}

export const rows = {
  ...onEach(['fenbu', 'etcd'], 'keys and watches', {
    covers: members('kv CpDataSet', 'put get list write delete watch'),
    reconnects: true,
    open: using(async (sets, key, options) => {
      const prices = sets.open('prices')
      await prices.list({ ...options, prefix: key })
      const changes = await prices.watch({ ...options, prefix: key })
      await prices.put(key, 1, options)
      for await (const _change of changes) break
      assert.equal((await prices.get(key, options)).value, 1)
      await prices.write([{ type: 'put', key, value: 2 }], options)
      await prices.delete(key, options)
    }),
  }),
  ...onEach(['fenbu'], 'new data sets', {
    covers: ['kv DataSets.open'],
    open: using(async (sets, name, options) => {
      await sets.open(name).put('key', 1, options)
      await sets.open(name).delete('key', options)
    }),
  }),
  ...onEach(['fenbu'], 'AP data sets', {
    covers: [
      ...members('kv ApMap', 'put delete'),
      ...members('kv ApSet', 'add delete'),
      'kv ApCounter.increment',
      ...members('kv ApRegister', 'set delete'),
    ],
    open: using(async (sets, key, options) => {
      const open = (type) => sets.open(type, { consistency: 'ap', type })
      await Promise.all([
        open('map').put(key, 1, options),
        open('set').add(key, options),
        open('counter').increment(1, options),
        open('register').set(key, options),
      ])
      await Promise.all([
        open('map').delete(key, options),
        open('set').delete(key, options),
        open('register').delete(options),
      ])
    }),
  }),
}
