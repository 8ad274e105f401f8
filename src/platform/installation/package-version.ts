/** The version in package.json. It is a constant, because a bundled application does not have that file. */
export const PACKAGE_VERSION = '0.8.0'
