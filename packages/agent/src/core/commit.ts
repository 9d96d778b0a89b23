/** The commit that was built; the bundler fills it in (packages/cli/build). */
export const commit: string = "";
