import { packageFile } from './package-file.ts'

/** The compiled example shop, which the package ships for `fenbu demo`. */
export function demoModule(): URL {
  return packageFile('/examples/shop/dist/command.js')
}
