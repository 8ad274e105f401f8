import type { ListQuery, RunQuery, ViewName } from '../../../src/tools/console/api.ts'
import { update } from './state.ts'

/** A view, and the service, queue, transaction, run or znode that it shows. */
export interface Place {
  readonly view: ViewName
  readonly subject?: string
}

type Parameters = Readonly<Record<string, string | number | undefined>>

/** The path of each view, and the query parameter that selects it. The first match wins. */
const ROUTES: Readonly<Record<ViewName, { readonly path: string; readonly parameter?: string }>> = {
  service: { path: '/services', parameter: 'name' },
  services: { path: '/services' },
  queue: { path: '/queues', parameter: 'name' },
  queues: { path: '/queues' },
  transaction: { path: '/transactions', parameter: 'id' },
  outbox: { path: '/transactions', parameter: 'view' },
  transactions: { path: '/transactions' },
  locks: { path: '/locks' },
  znode: { path: '/znodes', parameter: 'path' },
  cluster: { path: '/cluster' },
  run: { path: '/workflows', parameter: 'id' },
  workflows: { path: '/workflows' },
  runs: { path: '/runs' },
  schedules: { path: '/schedules' },
  overview: { path: '/' },
}

export function currentPlace(): Place {
  for (const [view, { path, parameter: name }] of Object.entries(ROUTES)) {
    const subject = name === undefined ? '' : parameter(name)
    if (path === location.pathname && subject !== undefined) return { view: view as ViewName, subject }
  }
  return location.pathname === '/znodes' ? { view: 'znode', subject: '/' } : { view: 'overview' }
}

export function urlOf(view: ViewName, subject: string = view): string {
  const { path, parameter } = ROUTES[view]
  return path + queryString(parameter === undefined ? {} : { [parameter]: subject })
}

export function urlOfRun({ id, workflow, database }: RunQuery): string {
  return ROUTES.run.path + queryString({ id, workflow, database })
}

/** The current URL with other values of some parameters; undefined removes one. */
export function urlWith(parameters: Parameters): string {
  const current = Object.fromEntries(new URLSearchParams(location.search))
  return location.pathname + queryString({ ...current, ...parameters })
}

export function queryString(parameters: Parameters): string {
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined)
  return given.length === 0 ? '' : `?${new URLSearchParams(given.map(([name, value]) => [name, `${value}`]))}`
}

export function parameter(name: string): string | undefined {
  return new URLSearchParams(location.search).get(name) ?? undefined
}

/** The second list of a view has a prefix before its parameters, as in `methods-page`. */
export type ListPrefix =
  | ''
  | 'methods-'
  | 'calls-'
  | 'errors-'
  | 'runs-'
  | 'versions-'
  | 'signals-'
  | 'children-'

export function listQuery(prefix: ListPrefix = ''): ListQuery {
  const [search, page] = [parameter(`${prefix}search`), Number(parameter(`${prefix}page`))]
  return { ...(search && { search }), ...(Number.isSafeInteger(page) && page > 1 && { page }) }
}

export function navigate(url: string, method: 'pushState' | 'replaceState' = 'pushState'): void {
  history[method](null, '', url)
  update({ dialog: undefined })
}

addEventListener('popstate', () => update({ dialog: undefined }))

addEventListener('click', (event) => {
  const url = (event.target as Element).closest('a')?.getAttribute('href')
  if (!url?.startsWith('/') || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return
  event.preventDefault()
  navigate(url)
})
