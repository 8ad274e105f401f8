/**
 * Makes `instanceof` accept instances of the same class from another copy of the package, as when two dependencies need
 * different versions, or a bundle contains one copy. Subclasses keep the ordinary check unless they call this too.
 */
export function recogniseAcrossCopies(type: abstract new (...args: never) => object, name: string): void {
  const brand = Symbol.for(`fenbu.${name}`)
  Object.defineProperty(type.prototype, brand, { value: true })
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value)
      return typeof value === 'object' && value !== null && brand in value
    },
  })
}
