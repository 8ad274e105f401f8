/** Default port of a fenbu server and of a `fenbu://` URL. */
export const FENBU_PORT_DEFAULT = 7430
