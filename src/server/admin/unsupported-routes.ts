// Features that the broker lacks. Tools list them before they do their work, so their lists are empty instead of missing.
import { found, type Route } from './call.ts'
import { invalid } from './json.ts'
import { list } from './listing.ts'

/** The paths of each feature's lists and entries. */
const FEATURES = [
  { name: 'limits', lists: ['vhost-limits', 'vhost-limits/:vhost'], entry: 'vhost-limits/:vhost/:name' },
  { name: 'limits', lists: ['user-limits', 'user-limits/:user'], entry: 'user-limits/:user/:name' },
  {
    name: 'parameters',
    lists: ['parameters', 'parameters/:kind', 'parameters/:kind/:vhost'],
    entry: 'parameters/:kind/:vhost/:name',
  },
]

export const UNSUPPORTED_ROUTES: readonly Route[] = FEATURES.flatMap(({ name, lists, entry }) => [
  ...lists.map((path): Route => [`GET ${path}`, (call) => list(call, [], () => ({}))]),
  ...['GET', 'DELETE'].map((method): Route => [`${method} ${entry}`, () => found<never>(undefined)]),
  [`PUT ${entry}`, () => Promise.reject(invalid(`fenbu does not support ${name}`))],
])
