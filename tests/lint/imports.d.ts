// For `make lint`: stands in for what a TypeScript file imports, which a test generates. All of it has any type.

declare module "*";
