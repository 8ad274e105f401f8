// biome-ignore-all lint/suspicious/noExplicitAny: the parameters of the clients' own overloads do not matter here.

/** The type that a client of an ORM or a driver passes to the function of its transaction. */
export type TransactionOf<Client> = Client extends { $transaction: infer Begin }
  ? FirstOfCallback<Begin>
  : Client extends { createQueryRunner(): unknown; readonly manager: infer Manager }
    ? Manager
    : Client extends { getDialect(): unknown; transaction(...args: any[]): Promise<infer Transaction> }
      ? Transaction
      : Client extends { withoutPlugins(): unknown; transaction(): { execute: infer Execute } }
        ? FirstOfCallback<Execute>
        : Client extends { select: unknown; transaction: infer Begin }
          ? FirstOfCallback<Begin>
          : ConnectionOf<Client>

/** A transaction in which fenbu can store an event, a run or a key: one of the client itself, or a result of `tx.use`. */
export type AnyTransactionOf<Client> = TransactionOf<Client> | BranchOf<Client> | BranchMark

/** Marks a result of `tx.use` whose type is not that of a transaction: a Kysely instance, or the client of an SQLite file. */
export interface BranchMark {
  readonly isBranch: true
}

/** The result of `tx.use` for a pool of `pg` or `mysql2/promise`. */
type BranchOf<Pool> = Pool extends { getConnection(): unknown }
  ? Omit<ConnectionOf<Pool>, 'release' | 'destroy'>
  : Pool extends { readonly totalCount: unknown }
    ? Omit<ConnectionOf<Pool>, 'release'>
    : never

/** The first parameter of the callback that a function takes first. Of overloads, the last one counts. */
type FirstOfCallback<Method> = Method extends (work: infer Work, ...rest: any[]) => unknown
  ? Work extends (transaction: infer Transaction) => unknown
    ? Transaction
    : never
  : never

/** The connection of a pool of `mysql2` or `pg`. An SQLite database is its own connection. */
export type ConnectionOf<Pool> = Pool extends { promise(): { getConnection(): Promise<infer Connection> } }
  ? Connection
  : Pool extends { getConnection(): Promise<infer Connection> }
    ? Connection
    : Pool extends { connect(): Promise<infer Client> }
      ? unknown extends Client
        ? ClientOfOverloaded<Pool>
        : Client
      : Pool

/** `connect` of `pg` also has a callback overload. The compiler infers the client only if both overloads are matched. */
type ClientOfOverloaded<Pool> = Pool extends {
  connect(): Promise<infer Client>
  connect(...args: any[]): any
}
  ? Client
  : never
