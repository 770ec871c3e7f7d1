using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Microsoft.OpenApi;
using OrleansPbft.ReplicatedGrains;

namespace OrleansPbft.Server;

/// <summary>Adds an operation for each grain method to the OpenAPI document, with the schemas of its values.</summary>
internal sealed partial class GrainOperations(OpenApiDocument document)
{
    /// <summary>
    /// The route that serves all grain methods. The grain's key is in the query, because a key may contain any
    /// character.
    /// </summary>
    public const string Route = "/v1/grains/{grain}/{method}";

    public const string IdHeader = "Idempotency-Key";

    private static readonly Dictionary<Type, string> Formats = new()
    {
        [typeof(int)] = "int32",
        [typeof(long)] = "int64",
        [typeof(float)] = "float",
        [typeof(double)] = "double",
        [typeof(decimal)] = "decimal",
        [typeof(byte[])] = "byte",
        [typeof(Guid)] = "uuid",
        [typeof(DateTimeOffset)] = "date-time",
        [typeof(DateOnly)] = "date",
        [typeof(Uri)] = "uri-reference",
    };

    private readonly Dictionary<Type, string> _names = [];
    private readonly NullabilityInfoContext _nullability = new();

    /// <summary>
    /// Replaces the generic operation of <see cref="Route"/> with one operation for each grain method. Each inherits
    /// the generic operation's parameters and error responses.
    /// </summary>
    public void Add(IEnumerable<GrainClass> classes)
    {
        var general = document.Paths[Route].Operations![HttpMethod.Post];
        document.Paths.Remove(Route);
        foreach (var grain in classes)
        {
            foreach (var (method, _) in grain.Methods.Where(static entry => !entry.Rule.IsOnlyForGrains))
            {
                var responses = new OpenApiResponses(general.Responses!)
                {
                    ["200"] = new OpenApiResponse { Description = "OK", Content = Json(AnswerOf(method)) },
                };
                var operation = new OpenApiOperation
                {
                    OperationId = NotInNames().Replace($"{grain.Name}_{method.Name}", "_"),
                    Summary = $"{method.Contract}",
                    Tags = general.Tags,
                    Parameters =
                    [
                        .. general.Parameters!.Where(parameter =>
                            parameter.In != ParameterLocation.Path && (!method.IsReadOnly || parameter.Name != IdHeader)
                        ),
                    ],
                    RequestBody = method.Parameters.Any()
                        ? new OpenApiRequestBody { Required = true, Content = Json(ArgumentsOf(method)) }
                        : null,
                    Responses = responses,
                };
                document.Paths[$"/v1/grains/{Uri.EscapeDataString(grain.Name)}/{Uri.EscapeDataString(method.Name)}"] =
                    new OpenApiPathItem { Operations = new() { [HttpMethod.Post] = operation } };
            }
        }
    }

    [GeneratedRegex("[^A-Za-z0-9_]+", RegexOptions.NonBacktracking)]
    private static partial Regex NotInNames();

    private static Dictionary<string, OpenApiMediaType> Json(IOpenApiSchema schema) =>
        new() { ["application/json"] = new() { Schema = schema } };

    private static OpenApiSchema Of(JsonSchemaType type) => new() { Type = type };

    private static OpenApiSchema ObjectOf(IEnumerable<(string Name, IOpenApiSchema Schema, bool IsRequired)> members)
    {
        var all = members.ToArray();
        return new()
        {
            Type = JsonSchemaType.Object,
            Properties = all.ToDictionary(static member => member.Name, static member => member.Schema),
            Required = all.Where(static member => member.IsRequired).Select(static member => member.Name).ToHashSet(),
        };
    }

    private OpenApiSchema ArgumentsOf(GrainMethod method) =>
        ObjectOf(
            method.Parameters.Select(argument =>
                (
                    argument.Parameter.Name!,
                    SchemaOf(argument.Codec, _nullability.Create(argument.Parameter)),
                    !argument.Parameter.HasDefaultValue
                )
            )
        );

    private OpenApiSchema AnswerOf(GrainMethod method) =>
        new()
        {
            AllOf =
            [
                new OpenApiSchemaReference(nameof(OperationAnswer), document),
                ObjectOf([
                    (
                        "answer",
                        method.Result is { } result
                            ? SchemaOf(result, _nullability.Create(method.Info.ReturnParameter).GenericTypeArguments[0])
                            : Of(JsonSchemaType.Null),
                        method.Result is not null
                    ),
                ]),
            ],
        };

    private IOpenApiSchema SchemaOf(Codec codec, NullabilityInfo? declared)
    {
        var children = codec is IObjectCodec ? [] : codec.Children.Select(static child => child.Codec).ToArray();
        var last = declared?.ElementType ?? declared?.GenericTypeArguments.LastOrDefault();
        var isNullable = Nullable.GetUnderlyingType(codec.Type) is not null;
        var schema = (codec, children) switch
        {
            (_, [var value]) when isNullable => SchemaOf(value, declared: null),
            (IObjectCodec or IEnumCodec, _) => ReferenceTo(codec),
            (_, [{ Token: JsonValueKind.Undefined } key, var value]) => new OpenApiSchema
            {
                Type = JsonSchemaType.Array,
                Items = ObjectOf([("key", SchemaOf(key, null), true), ("value", SchemaOf(value, last), true)]),
            },
            (_, [_, var value]) => new OpenApiSchema
            {
                Type = JsonSchemaType.Object,
                AdditionalProperties = SchemaOf(value, last),
            },
            (_, [var element]) => new OpenApiSchema
            {
                Type = JsonSchemaType.Array,
                Items = codec.Type is { IsArray: true, IsSZArray: false }
                    ? new OpenApiSchema()
                    : SchemaOf(element, last),
            },
            _ => ScalarOf(codec),
        };
        return
            isNullable
            || (
                !codec.Type.IsValueType
                && declared?.ReadState == NullabilityState.Nullable
                && declared.Type == codec.Type
            )
            ? new OpenApiSchema { AnyOf = [schema, Of(JsonSchemaType.Null)] }
            : schema;
    }

    private static OpenApiSchema ScalarOf(Codec codec) =>
        new()
        {
            Type =
                codec.Type == typeof(bool) ? JsonSchemaType.Boolean
                : codec.Type == typeof(float) || codec.Type == typeof(double) || codec.Type == typeof(decimal)
                    ? JsonSchemaType.Number
                : codec.Token == JsonValueKind.Number ? JsonSchemaType.Integer
                : JsonSchemaType.String,
            Format = Formats.GetValueOrDefault(codec.Type),
            Description = codec.Type.IsAssignableTo(typeof(IReplicatedGrain))
                ? $"A grain, such as {GrainInterface.Of(codec.Type).Name}/KEY."
                : null,
        };

    /// <summary>
    /// Returns a reference to the named schema of a class or enum. The name is reserved before the schema is built,
    /// because a class may refer to itself.
    /// </summary>
    private OpenApiSchemaReference ReferenceTo(Codec codec)
    {
        if (_names.TryGetValue(codec.Type, out var known))
            return new(known, document);
        var (schemas, plain) = (
            (document.Components ??= new()).Schemas ??= new Dictionary<string, IOpenApiSchema>(),
            NotInNames().Replace(TypeNames.Describe(codec.Type), "_").TrimEnd('_')
        );
        var name = _names[codec.Type] = Enumerable
            .Range(1, schemas.Count + 1)
            .Select(i => i == 1 ? plain : $"{plain}{i}")
            .First(candidate => !schemas.ContainsKey(candidate));
        schemas[name] = new OpenApiSchema();
        schemas[name] = codec switch
        {
            IEnumCodec names => new OpenApiSchema
            {
                Type = JsonSchemaType.String,
                Enum = codec.Type.IsDefined(typeof(FlagsAttribute))
                    ? null
                    : [.. names.Names.Select(static constant => (JsonNode)constant)],
            },
            IObjectCodec { Derived: [] } alone => MembersOf(alone, discriminator: null),
            IObjectCodec parent => new OpenApiSchema
            {
                AnyOf =
                [
                    .. parent.Derived.Select(derived => MembersOf(derived.Codec, derived.Name)),
                    .. codec.Type.IsAbstract ? [] : new[] { MembersOf(parent, discriminator: null) },
                ],
            },
            _ => throw new ArgumentException("Only classes and enums have names.", nameof(codec)),
        };
        return new(name, document);
    }

    private OpenApiSchema MembersOf(IObjectCodec codec, string? discriminator)
    {
        var members = codec.Members.Members.Zip(codec.Members.Children, (member, child) =>
            (
                member.Name,
                SchemaOf(child.Codec, TypeNames.IsOfPlatform(codec.Type) ? null : _nullability.Create(member.Field)),
                true
            )
        );
        return ObjectOf(
            discriminator is null
                ? members
                : members.Prepend(
                    (
                        MemberSet.Discriminator,
                        new OpenApiSchema { Type = JsonSchemaType.String, Enum = [discriminator] },
                        true
                    )
                )
        );
    }
}
