import { connect } from 'fenbu/id'
import { closing, uniqueName } from '../../cell.js'
import { onEngines } from '../accounts.js'

export const rows = onEngines('generators', ['postgres', 'mysql', 'redis', 'fenbu'], {
  covers: ['id connect'],
  async open(url, options) {
    const sources = closing(connect(url, options))
    // The shared Redis keeps no log, which a generator finds out only after its login.
    const unlessUnsafe = (error) => error.code === 'ID_SOURCE_UNSAFE' || Promise.reject(error)
    return { use: () => sources.snowflakes(uniqueName()).catch(unlessUnsafe) }
  },
})
