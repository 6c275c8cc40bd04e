openapi: 3.0.3
info: { title: Notes, version: "1" }
paths:
  /notes:
    get: { operationId: listNotes }
    delete: { operationId: deleteAll }
  /notes/{name}:
    parameters: [$ref: "#/components/parameters/name"]
    get: { operationId: getNote }
    delete: { operationId: deleteNote }
    put:
      operationId: putNote
      requestBody:
        content:
          application/json:
            schema: { type: object, required: [text], properties: { text: { type: string } } }
  /notes/{name}/rename:
    post:
      operationId: renameNote
      parameters: [$ref: "#/components/parameters/name"]
      requestBody:
        content:
          application/json:
            schema: { type: object, required: [name], properties: { name: { type: string } } }
  /compact:
    post: { operationId: compact }
components:
  parameters:
    name: { name: name, in: path, required: true, schema: { type: string } }
