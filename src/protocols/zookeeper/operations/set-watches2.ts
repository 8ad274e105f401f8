import { isTooDeepForRecursiveWatch } from '../watches.ts'
import { ERROR_CODE } from '../wire/error-code.ts'
import { type JuteRecord, nothing, record, ustring, vector } from '../wire/jute.ts'
import type { ReadOperation } from './operation.ts'
import { type SetWatchesRequest, setWatchesRequest, watchAgain } from './set-watches.ts'

export interface SetWatches2Request extends SetWatchesRequest {
  readonly persistent: readonly string[]
  readonly recursive: readonly string[]
}

const setWatches2Request: JuteRecord<SetWatches2Request> = record('SetWatches2Request', {
  ...setWatchesRequest.fields,
  persistent: vector(ustring),
  recursive: vector(ustring),
})

/** Like setWatches, and also restores persistent watches. Their missed events are not replayed. */
export const setWatches2: ReadOperation<SetWatches2Request, undefined> = {
  name: 'setWatches2',
  code: 105,
  kind: 'watch',
  request: setWatches2Request,
  reply: nothing,
  errors: [ERROR_CODE.BAD_ARGUMENTS],
  read(request, tree, context) {
    if (request.recursive.some(isTooDeepForRecursiveWatch)) return ERROR_CODE.BAD_ARGUMENTS
    watchAgain(request, tree, context)
    for (const path of request.persistent) context.watch('persistent', path)
    for (const path of request.recursive) context.watch('recursive', path)
    return ERROR_CODE.OK
  },
}
