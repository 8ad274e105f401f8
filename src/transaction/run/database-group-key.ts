// This file has no imports, so that `fenbu/dal` can use the key without loading the SQL layer.

/** The key under which the `introspection` of a Kysely instance of `fenbu/dal` holds its `DatabaseGroup`. */
export const DATABASE_GROUP: unique symbol = Symbol.for('fenbu.databaseGroup')
