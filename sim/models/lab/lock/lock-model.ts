import type { Model } from '../../../simulator/index.ts'
import { RecordDisk, smallModel } from '../small-model.ts'
import { FencedStorage } from './fenced-storage.ts'
import { LockClient } from './lock-client.ts'
import { LockService } from './lock-service.ts'
import { EMPTY, type LockTypes, SERVICE, STORAGE } from './lock-types.ts'

/** Two clients that write to a storage server while they hold a lease from a lock service. */
export const lockModel: Model<LockTypes> = smallModel<LockTypes>({
  name: 'lock',
  about: 'a lock with leases, and storage that may check fencing tokens',
  probe: { value: 'probe' },
  emptyDisk: () => new RecordDisk(EMPTY),
  start(host, { record }, run) {
    if (host.node === SERVICE) return new LockService(host, record)
    return host.node === STORAGE ? new FencedStorage(host, record, run) : new LockClient(host)
  },
})
