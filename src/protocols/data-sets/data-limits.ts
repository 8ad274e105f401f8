/** Longest key, in bytes of UTF-8. */
export const KEY_BYTES_MAX = 1024
/** Longest name of a data set, in bytes of UTF-8. */
export const NAME_BYTES_MAX = 200
/** Most bytes of keys and values in one write. It fits a log entry, and etcd's default request limit. */
export const WRITE_BYTES_MAX = 1_310_720
/** Most operations in one atomic write, which is also etcd's default limit. */
export const OPERATIONS_MAX = 128
/** Most records in one page. */
export const PAGE_RECORDS_MAX = 10_000
/** Number of characters at which a page takes no further record. */
export const PAGE_CHARS = 524_288
/** Longest TTL, in ms: ten years. */
export const TTL_MS_MAX = 315_360_000_000

/** The CRDTs of AP data sets. */
export const AP_TYPES = ['counter', 'set', 'register', 'map'] as const
export type ApType = (typeof AP_TYPES)[number]

/** The consistency and type of a data set, which its first write fixes. */
export type DataKind = 'cp' | ApType

/** The kinds in wire order. */
export const DATA_KINDS: readonly DataKind[] = ['cp', ...AP_TYPES]
