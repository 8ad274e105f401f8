export { type ListedEntry, type LockListing, openLockListing, treeLockListing } from './engines/listing.ts'
export { LOCK_TABLES } from './engines/tables.ts'
export { FENCE_TABLES } from './fence/sql-fence.ts'
