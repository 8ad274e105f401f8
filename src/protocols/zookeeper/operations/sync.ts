import type { CallOptions, ClientMethod } from './client-call.ts'
import type { Operation } from './operation.ts'
import { type PathRequest, pathRequest } from './requests.ts'

export interface SyncMethod {
  /** Waits until the connected server has applied everything that was committed when it received the request. */
  sync(path: string, options?: CallOptions): Promise<void>
}

/** Echoes its path once this server has applied everything that was committed when the request arrived. */
export const sync: Operation<PathRequest, PathRequest> & {
  readonly kind: 'sync'
  readonly client: ClientMethod<SyncMethod, PathRequest, PathRequest>
} = {
  name: 'sync',
  code: 9,
  kind: 'sync',
  request: pathRequest,
  reply: pathRequest,
  errors: [],
  client: {
    name: 'sync',
    call: (paths, path, options) => ({
      what: `sync ${path}`,
      request: { path: paths.inside(path) },
      options,
      result: () => undefined,
    }),
  },
}
