using Microsoft.AspNetCore.Mvc;

namespace OrleansPbft.Server;

/// <summary>Builds schemas for the OpenAPI document, in the forms that generators of clients understand.</summary>
internal static class ApiSchemas
{
    /// <summary>Large values are strings (<see cref="PortableJsonConverter"/>).</summary>
    private const JsonSchemaType WideInteger = JsonSchemaType.Integer | JsonSchemaType.String;

    /// <summary>Long decimals, NaN and the infinities are strings.</summary>
    private const JsonSchemaType WideNumber = JsonSchemaType.Number | JsonSchemaType.String;

    private static readonly Dictionary<Type, (JsonSchemaType? Type, string? Format)> Scalars = new()
    {
        [typeof(bool)] = (JsonSchemaType.Boolean, null),
        [typeof(byte)] = (JsonSchemaType.Integer, "uint8"),
        [typeof(sbyte)] = (JsonSchemaType.Integer, "int8"),
        [typeof(short)] = (JsonSchemaType.Integer, "int16"),
        [typeof(ushort)] = (JsonSchemaType.Integer, "int32"),
        [typeof(int)] = (JsonSchemaType.Integer, "int32"),
        [typeof(uint)] = (JsonSchemaType.Integer, "int64"),
        [typeof(long)] = (WideInteger, "int64"),
        [typeof(ulong)] = (WideInteger, "uint64"),
        // NSwag takes an integer of an unknown format for an int. A value without a type passes through unchanged.
        [typeof(Int128)] = (null, null),
        [typeof(UInt128)] = (null, null),
        [typeof(float)] = (WideNumber, "float"),
        [typeof(double)] = (WideNumber, "double"),
        [typeof(decimal)] = (WideNumber, "decimal"),
        [typeof(byte[])] = (JsonSchemaType.String, "byte"),
        [typeof(Guid)] = (JsonSchemaType.String, "uuid"),
        [typeof(DateTimeOffset)] = (JsonSchemaType.String, "date-time"),
        [typeof(DateOnly)] = (JsonSchemaType.String, "date"),
        [typeof(Uri)] = (JsonSchemaType.String, "uri-reference"),
    };

    /// <summary>The schema of a number, a Boolean, or any type that is written as a string.</summary>
    public static OpenApiSchema ScalarOf(Type type)
    {
        var (kind, format) = Scalars.GetValueOrDefault(type, (JsonSchemaType.String, null));
        return new() { Type = kind, Format = format };
    }

    public static OpenApiSchema ArrayOf(IOpenApiSchema items) => new() { Type = JsonSchemaType.Array, Items = items };

    /// <param name="title">The name of the generated class, unless the schema is a named component.</param>
    public static OpenApiSchema ObjectOf(IReadOnlyList<SchemaMember> members, string? title = null) =>
        new()
        {
            Title = title,
            Type = JsonSchemaType.Object,
            Properties = members.ToDictionary(static member => member.Name, static member => member.Schema),
            Required = members
                .Where(static member => member.IsRequired)
                .Select(static member => member.Name)
                .ToHashSet(),
        };

    /// <summary>Also allows null. This avoids <c>anyOf</c>, for which NSwag generates an empty class.</summary>
    /// <param name="schema">A schema that is used nowhere else, because it may be changed.</param>
    public static OpenApiSchema OrNull(IOpenApiSchema schema)
    {
        if (schema is not OpenApiSchema { Type: not null } inline)
            return new() { OneOf = [new OpenApiSchema { Type = JsonSchemaType.Null }, schema] };
        inline.Type |= JsonSchemaType.Null;
        return inline;
    }

    /// <summary>Describes a property that may be left out, but may not be null.</summary>
    /// <remarks>
    /// The type allows null, which <c>not</c> then forbids. Otherwise a generated class could not leave the property out,
    /// and would send 0 or false in place of its default.
    /// </remarks>
    /// <inheritdoc cref="OrNull" path="/param"/>
    public static OpenApiSchema OrAbsent(IOpenApiSchema schema)
    {
        var optional = OrNull(schema);
        optional.Not = new OpenApiSchema { Type = JsonSchemaType.Null };
        return optional;
    }

    /// <summary>Adds what ASP.NET Core cannot infer: extension members, and the output of custom converters.</summary>
    public static void Complete(IDictionary<string, IOpenApiSchema> schemas)
    {
        // The API leaves out a member that is null, even if the constructor of its record requires that member.
        foreach (var schema in schemas.Values.Where(static schema => schema.Required is { Count: > 0 }))
            schema.Required!.ExceptWith(schema.Properties!.Keys.Where(name => AllowsNull(schema.Properties![name])));

        var text = ScalarOf(typeof(string));
        var counter = OrNull(new OpenApiSchema { Type = JsonSchemaType.Integer, Format = "int64" });
        schemas["ReadOnlyMemoryOfbyte"] = ScalarOf(typeof(byte[]));
        schemas[nameof(IncrementRequest)].Properties!["by"] = OrAbsent(ScalarOf(typeof(long)));
        var put = schemas[nameof(PutRequest)].Properties!;
        foreach (var name in put.Keys.ToArray())
            put[name] = OrAbsent(put[name]);
        schemas[nameof(EntryIncremented)].Properties!["value"] = ScalarOf(typeof(long));
        schemas[nameof(ProblemDetails)] = ObjectOf([
            .. OptionalMembersOf(schemas[nameof(ProblemDetails)]),
            new("code", text),
            new("mayHaveExecuted", OrNull(ScalarOf(typeof(bool))), IsRequired: false),
            new("exception", text, IsRequired: false),
            new("fields", new OpenApiSchema(), IsRequired: false),
            new("version", counter, IsRequired: false),
            new("ledgerIndex", counter, IsRequired: false),
            new("receipt", text, IsRequired: false),
            new("receiptProblem", text, IsRequired: false),
        ]);
    }

    public static IEnumerable<SchemaMember> OptionalMembersOf(IOpenApiSchema schema) =>
        schema.Properties!.Select(static member => new SchemaMember(member.Key, member.Value, IsRequired: false));

    private static bool AllowsNull(IOpenApiSchema schema) =>
        schema.Type?.HasFlag(JsonSchemaType.Null) ?? schema.OneOf?.Any(AllowsNull) ?? false;
}

/// <summary>A property in the schema of an object.</summary>
internal sealed record SchemaMember(string Name, IOpenApiSchema Schema, bool IsRequired = true);
