/** The compiled example shop, which the package ships for `fenbu demo`. */
export function demoModule(): URL {
  return new URL('../../../examples/shop/dist/command.js', import.meta.url)
}
