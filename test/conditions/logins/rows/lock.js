import { connect } from 'fenbu/lock'
import { closing, uniqueName } from '../../cell.js'
import { onEngines } from '../accounts.js'

export const rows = onEngines('lead', ['postgres', 'mysql', 'redis', 'fenbu'], {
  covers: ['lock connect'],
  gate: { postgres: ['no logger', 'a revoked login'], mysql: ['a revoked login'], fenbu: ['a wrong login'] },
  async open(url, options) {
    const locks = closing(connect(url, options))
    return { use: () => locks.lead(uniqueName(), async () => {}), problem: () => locks.problem }
  },
})
