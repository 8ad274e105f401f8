// Random schema changes for the differential test. Its statements name only the first columns of a table, so the changes add,
// drop and rename others, which `selectAll()` and the defaults of an insert reach, and give both kinds other types.
import { randomOf, TABLES } from './random-statements.ts'

/** The types of added columns, each with two defaults. */
const DEFAULTS = {
  integer: [7, -1],
  bigint: [8, 0],
  boolean: [true, false],
  'varchar(20)': ['x', "o'y"],
  'decimal(12, 2)': [1.25, 30],
}
/** Types that hold every value of a column. */
const WIDER = {
  qty: ['bigint', 'integer'],
  rate: ['decimal(14, 7)', 'decimal(12, 5)'],
  integer: ['bigint', 'decimal(12, 2)', 'varchar(20)'],
  bigint: ['integer', 'varchar(20)'],
}
const ADDED_MAX = 3

/** Returns the function that makes the next change. Its `apply` does the same for any `db`. */
export function randomChanges(engine) {
  const added = Object.fromEntries(Object.keys(TABLES).map((table) => [table, new Map()]))
  let names = 0
  return (seed) => {
    const random = randomOf(seed)
    const table = random.pick(['orders', 'orders', 'orders', ...Object.keys(TABLES)])
    const columns = added[table]
    const name = random.pick([...columns.keys()])
    const newName = () => {
      const earlier = `added_${random.below(names)}`
      return random.chance(0.2) && !columns.has(earlier) ? earlier : `added_${++names}`
    }
    const add = () => {
      const [column, type] = [newName(), random.pick(Object.keys(DEFAULTS))]
      const fallback = random.pick([...DEFAULTS[type], null])
      columns.set(column, type)
      return (alter) => alter.addColumn(column, type, (each) => each.defaultTo(fallback))
    }
    const drop = () => {
      columns.delete(name)
      return (alter) => alter.dropColumn(name)
    }
    const rename = () => {
      const column = newName()
      columns.set(column, columns.get(name)).delete(name)
      return (alter) => alter.renameColumn(name, column)
    }
    const setDefault = () => {
      const fallback = random.pick(DEFAULTS[columns.get(name)])
      return (alter) => alter.alterColumn(name, (each) => each.setDefault(fallback))
    }
    const retype = () => {
      const column = WIDER[columns.get(name)] ? name : random.pick(['qty', 'rate'])
      const type = random.pick(WIDER[columns.get(column) ?? column])
      if (column === name) columns.set(name, type)
      return (alter) =>
        engine === 'postgres'
          ? alter.alterColumn(column, (each) => each.setDataType(type))
          : alter.modifyColumn(column, type)
    }
    // SQLite cannot alter a column. There a name gets another type when it is used again.
    const change = random.pick([
      ...(columns.size < ADDED_MAX ? [add, add] : []),
      ...(name ? [drop, rename] : []),
      ...(engine === 'sqlite' ? [] : name ? [setDefault, retype] : [retype]),
    ])()
    return {
      table,
      columns: [...columns.keys()],
      isByOther: random.chance(0.6),
      apply: (db) => change(db.schema.alterTable(table)).execute(),
    }
  }
}
