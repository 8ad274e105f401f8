import { checkRestoredGroup, type GroupRestoreSetup, restoreGroup } from '../../cluster/index.ts'
import { BrokerStore, type BrokerStoreSetup, MQ_STREAM } from '../broker-store.ts'
import { type PageLocation, PageReferences } from '../core/index.ts'

/**
 * Turns the broker's data in the copy of a member into the start of a new group, with its queues and messages. Rejects
 * with `MQ_DATA_DAMAGED` if the copy lacks a page file.
 */
export async function restoreBrokerGroup(
  setup: Pick<BrokerStoreSetup, 'world' | 'folder' | 'wal'> &
    Pick<GroupRestoreSetup<void>, 'epochAfter' | 'stateAfter' | 'entriesAfterLog' | 'isInPlace'>,
): Promise<void> {
  const { world, folder, wal, epochAfter, stateAfter, entriesAfterLog, isInPlace = false } = setup
  let failure: unknown
  const onFailure = (error: unknown): void => {
    failure ??= error
  }
  const store = await BrokerStore.open({ world, folder, wal, onFailure })
  try {
    await restoreGroup({
      wal,
      epochAfter,
      stateAfter,
      entriesAfterLog,
      isInPlace,
      stream: MQ_STREAM,
      snapshots: store.snapshots,
      output: undefined,
      machine: {
        level: store.level,
        apply: (entry) => store.apply(entry),
        snapshot: () => store.snapshot(),
        restore: () => store.restore(),
        digest: () => store.digest(),
        // The broker has no sessions and issues no tokens.
        beginAfterRestore: () => undefined,
      },
      besideDurable: async () => {
        await store.pages.checkAdopted()
        await store.pages.sync()
        if (failure) throw failure
      },
    })
  } finally {
    await store.close()
  }
}

/** Loads the restored broker, and reads every page of its messages. Rejects with `MQ_DATA_DAMAGED`, or as a start would. */
export async function checkRestoredBroker(
  setup: Pick<BrokerStoreSetup, 'world' | 'folder' | 'wal'>,
): Promise<void> {
  let failure: unknown
  const onFailure = (error: unknown): void => {
    failure ??= error
  }
  const store = await BrokerStore.open({ ...setup, onFailure })
  const { snapshots, pages } = store
  try {
    await checkRestoredGroup(setup.wal, { stream: MQ_STREAM, snapshots, machine: store })
    await pages.checkAdopted()
    const references = new PageReferences()
    const locations: PageLocation[] = []
    const snapshot = await snapshots.openVerified((chunk) => {
      for (const { location } of references.find(chunk)) locations.push(location)
    })
    await snapshot?.close()
    for (const location of locations) if (!failure) await pages.readForPeer(location)
    if (failure) throw failure
  } finally {
    await store.close()
  }
}
