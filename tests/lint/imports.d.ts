// For `make lint`: stands in for what a TypeScript file imports, which is generated or comes from npm. All of it has any type.

declare module "*";
declare const process: any;
