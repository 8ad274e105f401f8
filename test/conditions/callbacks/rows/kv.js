import { openApp } from '../../setups/app.js'
import { validation } from '../kinds.js'

export const rows = {
  schema: validation(async (schema) => {
    const prices = (await openApp()).kv('prices', { consistency: 'cp', schema })
    return async () => void (await prices.put('a', 1))
  }),
}
