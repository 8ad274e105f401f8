/** The type of a value after JSON has carried it: each `Date` is a `string`. A type without a `Date` stays as it is. */
export type JsonForm<Value> = Value extends Date
  ? string
  : Value extends WithoutDates<Value>
    ? Value
    : Value extends readonly (infer Item)[]
      ? JsonArray<Value, Item>
      : { [Key in keyof Value]: JsonForm<Value[Key]> }

/** The compiler expands a mapped array at once, which would not end for a recursive type. So only tuples are mapped. */
type JsonArray<List, Item> = Item[] extends List
  ? List extends unknown[]
    ? JsonForm<Item>[]
    : readonly JsonForm<Item>[]
  : { [Key in keyof List]: JsonForm<List[Key]> }

/**
 * `string` if `Value` contains a `Date`, and otherwise `never`. As the type of a parameter, it selects an overload. A type
 * parameter of the caller does not select it, so generic code keeps its own types, where `JsonForm` would stay unresolved.
 */
export type NameIfDated<Value> = [Value] extends [WithoutDates<Value>] ? never : string

/** A type to which `Value` is assignable unless it contains a `Date`. */
type WithoutDates<Value> = Value extends Date
  ? never
  : Value extends string | number | boolean | bigint | symbol | ((...values: never) => unknown)
    ? Value
    : Value extends readonly (infer Item)[]
      ? readonly WithoutDates<Item>[]
      : Value extends object
        ? { [Key in keyof Value]: WithoutDates<Value[Key]> }
        : Value
