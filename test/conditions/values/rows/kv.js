import { forEach } from '../../cell.js'
import { openApp } from '../../setups/app.js'
import { carrier, ERROR, JSON_TEXT, keyed, validated } from '../kinds.js'

const MAPS = { CpDataSet: { consistency: 'cp' }, ApMap: { consistency: 'ap', type: 'map' } }

const open = async (options) => (await openApp()).kv('prices', options)

async function storing(options) {
  const map = await open(options)
  return async (value) => {
    await map.put('a', value)
    const read = await map.get('a')
    return options.consistency === 'cp' ? read.value : read
  }
}

export const rows = {
  ...forEach(Object.entries(MAPS), ([type, options]) => ({
    [type]: carrier([`kv ${type}.put(value)`], JSON_TEXT, () => storing(options), {
      gate: type === 'ApMap' ? [ERROR] : [],
    }),
    [`schema of ${type}`]: validated(JSON_TEXT, (schema) => storing({ ...options, schema })),
    [`key of ${type}`]: keyed(async () => {
      const map = await open(options)
      return async (key) => (await map.get(key).finally(() => map.put(key, 1))) === undefined
    }),
  })),
  ApRegister: carrier(['kv ApRegister.set(value)'], JSON_TEXT, async () => {
    const register = await open({ consistency: 'ap', type: 'register' })
    return (value) => register.set(value).then(() => register.get())
  }),
  'element of ApSet': keyed(
    async () => {
      const set = await open({ consistency: 'ap', type: 'set' })
      return async (key) => !(await set.has(key).finally(() => set.add(key)))
    },
    { covers: ['kv ApSet.add(element)', 'kv ApSet.has(element)'] },
  ),
}
