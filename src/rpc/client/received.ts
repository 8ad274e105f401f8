type AnyFunction = (...args: never) => unknown

/** The types that arrive with their class. */
type Unchanged = string | number | bigint | boolean | null | undefined | Date | Uint8Array

/**
 * The type with which a value arrives from a provider: an object has no methods, and one with `toJSON` is replaced by its
 * result. TypeScript cannot tell a getter from a field, so the getters of a class remain in the type, although they are not sent.
 */
export type Received<Value> = unknown extends Value
  ? Value
  : Value extends Unchanged
    ? Value
    : Value extends readonly unknown[]
      ? ReceivedArray<Value>
      : Value extends object
        ? ReceivedObject<Value>
        : Value

/** A mapped type serves only for tuples. The compiler would expand it without end for a recursive type, such as JSON. */
type ReceivedArray<Items extends readonly unknown[]> = Items[number][] extends Items
  ? Items extends unknown[]
    ? Received<Items[number]>[]
    : readonly Received<Items[number]>[]
  : { [At in keyof Items]: Received<Items[At]> }

type ReceivedObject<Value> = Value extends { toJSON(): infer Json }
  ? Json extends Unchanged | readonly unknown[]
    ? Received<Json>
    : Fields<Json>
  : Value extends ReadonlyMap<infer Key, infer Item>
    ? Value extends Map<Key, Item>
      ? Map<Received<Key>, Received<Item>>
      : ReadonlyMap<Received<Key>, Received<Item>>
    : Value extends ReadonlySet<infer Item>
      ? Value extends Set<Item>
        ? Set<Received<Item>>
        : ReadonlySet<Received<Item>>
      : Fields<Value>

type Fields<Value> = unknown extends Value
  ? Value
  : { [Key in keyof Value as FieldName<Key, Value[Key]>]: Received<Value[Key]> }

/** `any` and `never` are assignable to a function, but are not methods. */
type FieldName<Key, Member> = [Member] extends [AnyFunction]
  ? unknown extends Member
    ? Key
    : [Member] extends [never]
      ? Key
      : never
  : Key
