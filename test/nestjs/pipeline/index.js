// The option `pipeline`, for any version of Nest. The gate passes the installed packages, and the deep test the others.
import { cancellation } from './cancellation.js'
import { decorators } from './decorators.js'
import { filters } from './filters.js'
import { guards } from './guards.js'
import { pipelineHelpers } from './helpers.js'
import { interceptors } from './interceptors.js'
import { pipes } from './pipes.js'
import { scope } from './scope.js'
import { streams } from './streams.js'
import { transactions } from './transactions.js'

/** Returns the tests by title. They share the server whose URL `serverUrl` returns. */
export function pipeline(given) {
  const helpers = pipelineHelpers(given)
  const subjects = [
    decorators,
    guards,
    pipes,
    interceptors,
    cancellation,
    filters,
    scope,
    streams,
    transactions,
  ]
  return Object.assign({}, ...subjects.map((subject) => subject(given, helpers)))
}
