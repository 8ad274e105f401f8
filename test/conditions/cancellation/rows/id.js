import { connect } from 'fenbu/id'
import { LOCK_ENGINES, onEach, optionsOf, prepareIds } from '../setups.js'

const taking = (scheme) => ({
  covers: optionsOf('id TakeOptions'),
  codes: ['ID_TIMEOUT'],
  answers: [0, 2, 5],
  async open({ url, name, own }) {
    await prepareIds()
    const ids = own(await own(connect(url))[scheme](name))
    return { call: (options) => ids.take(options), isLeft: async () => !(await ids.take()) }
  },
})

export const rows = {
  ...onEach(LOCK_ENGINES, 'strict ids', taking('strict')),
  ...onEach(['fenbu', 'mysql'], 'segment ids', taking('segment')),
  ...onEach(['fenbu'], 'snowflakes', { ...taking('snowflakes'), conditions: ['before'] }),
}
