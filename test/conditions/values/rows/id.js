import { connect } from 'fenbu/id'
import { closing, forEach, given } from '../../cell.js'
import { SQL_SERVERS } from '../../setups/sql.js'
import { keyed } from '../kinds.js'

export const rows = forEach(SQL_SERVERS, (engine) => ({
  [`name of a sequence on ${engine}`]: keyed(
    () => {
      const ids = closing(connect(given[engine]))
      return async (name) => Number(await ids.strict(name).take()) === 1
    },
    { needs: [engine] },
  ),
}))
