using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Microsoft.OpenApi;
using OrleansPbft.ReplicatedGrains;
using static OrleansPbft.Server.ApiSchemas;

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

    private readonly Dictionary<Type, string> _names = [];
    private readonly NullabilityInfoContext _nullability = new();
    private readonly IDictionary<string, IOpenApiSchema> _schemas = document.Components!.Schemas!;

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
            Array.ForEach(grain.Indexes, AddIndex);
            foreach (var (method, _) in grain.Methods.Where(static entry => !entry.Rule.IsOnlyForGrains))
            {
                var title = ToIdentifier(grain.Name + method.Name);
                var responses = new OpenApiResponses(general.Responses!)
                {
                    ["200"] = new OpenApiResponse { Description = "OK", Content = Json(AnswerOf(method, title)) },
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
                        ? new OpenApiRequestBody { Required = true, Content = Json(ArgumentsOf(method, title)) }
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

    private static string ToIdentifier(string name) => NotInNames().Replace(name, "_").TrimEnd('_');

    /// <summary>Adds an operation that names the parts of one index.</summary>
    private void AddIndex(GrainIndex index)
    {
        var general = document.Paths[IndexesApi.Route].Operations![HttpMethod.Get];
        var operation = new OpenApiOperation(general)
        {
            OperationId = ToIdentifier($"{index.Grain.Name}Index_{index.Name}"),
            Summary = $"Finds grains by {index.Contract}",
            Parameters = [.. general.Parameters!.Where(static parameter => parameter.In != ParameterLocation.Path)],
        };
        document.Paths[
            $"/v1/grains/{Uri.EscapeDataString(index.Grain.Name)}/indexes/{Uri.EscapeDataString(index.Name)}"
        ] = new OpenApiPathItem { Operations = new() { [HttpMethod.Get] = operation } };
    }

    /// <remarks>
    /// An optional parameter is nullable. Otherwise a generated class could not leave the argument out, and would send
    /// 0 or false in place of the parameter's default.
    /// </remarks>
    private OpenApiSchema ArgumentsOf(GrainMethod method, string title)
    {
        List<SchemaMember> members = [];
        foreach (var (parameter, codec) in method.Parameters)
        {
            var declared = _nullability.Create(parameter);
            var schema = parameter.HasDefaultValue ? OrNull(ValueOf(codec, declared)) : SchemaOf(codec, declared);
            members.Add(new(parameter.Name!, schema, IsRequired: !parameter.HasDefaultValue));
        }

        return ObjectOf(members, $"{title}Arguments");
    }

    /// <remarks>
    /// The members of <see cref="OperationAnswer"/> are copied. If they were inherited, generators would keep the
    /// untyped <c>answer</c> of the base class.
    /// </remarks>
    private OpenApiSchema AnswerOf(GrainMethod method, string title)
    {
        const string Answer = "answer";
        var members = OptionalMembersOf(_schemas[nameof(OperationAnswer)])
            .Where(static member => member.Name != Answer);
        if (method.Result is { } result)
        {
            var declared = _nullability.Create(method.Info.ReturnParameter).GenericTypeArguments[0];
            members = members.Prepend(new(Answer, SchemaOf(result, declared)));
        }

        return ObjectOf([.. members], $"{title}Answer");
    }

    /// <remarks>A reference without an annotation counts as nullable, because clients refuse unexpected nulls.</remarks>
    private IOpenApiSchema SchemaOf(Codec codec, NullabilityInfo? declared)
    {
        var isNullable = codec.Type.IsValueType
            ? Nullable.GetUnderlyingType(codec.Type) is not null
            : declared?.ReadState != NullabilityState.NotNull;
        return isNullable ? OrNull(ValueOf(codec, declared)) : ValueOf(codec, declared);
    }

    /// <summary>The schema of a type's values other than null.</summary>
    private IOpenApiSchema ValueOf(Codec codec, NullabilityInfo? declared)
    {
        if (codec is IObjectCodec or IEnumCodec)
            return ReferenceTo(codec);
        var last = declared?.ElementType ?? declared?.GenericTypeArguments.LastOrDefault();
        return codec.Children.Select(static child => child.Codec).ToArray() switch
        {
            [var value] when Nullable.GetUnderlyingType(codec.Type) is not null => ValueOf(value, declared),
            [_] when codec.Type is { IsArray: true, IsSZArray: false } => ArrayOf(new OpenApiSchema()),
            [var element] => ArrayOf(SchemaOf(element, last)),
            [{ Token: JsonValueKind.Undefined } key, var value] => ArrayOf(
                ObjectOf([new("key", ValueOf(key, declared: null)), new("value", SchemaOf(value, last))])
            ),
            [_, var value] => new OpenApiSchema
            {
                Type = JsonSchemaType.Object,
                AdditionalProperties = SchemaOf(value, last),
            },
            _ when codec.Type.IsAssignableTo(typeof(IReplicatedGrain)) => new OpenApiSchema
            {
                Type = JsonSchemaType.String,
                Description = $"A grain, such as {GrainInterface.Of(codec.Type).Name}/KEY.",
            },
            _ => ScalarOf(codec.Type),
        };
    }

    /// <summary>Returns a reference to the named schema of a class or enum.</summary>
    private OpenApiSchemaReference ReferenceTo(Codec codec)
    {
        if (_names.TryGetValue(codec.Type, out var known))
            return new(known, document);
        var name = _names[codec.Type] = Reserve(TypeNames.Describe(codec.Type));
        _schemas[name] = codec switch
        {
            IEnumCodec names => new OpenApiSchema
            {
                Type = JsonSchemaType.String,
                Enum = codec.Type.IsDefined(typeof(FlagsAttribute))
                    ? null
                    : [.. names.Names.Select(static constant => (JsonNode)constant)],
            },
            IObjectCodec { Derived: [] } alone => ObjectOf([.. MembersOf(alone)]),
            IObjectCodec parent => AddHierarchy(parent, name),
            _ => throw new ArgumentException("Only classes and enums have names.", nameof(codec)),
        };
        return new(name, document);
    }

    /// <summary>Takes an unused name before its schema is built, because a class may refer to itself.</summary>
    private string Reserve(string wanted)
    {
        var plain = ToIdentifier(wanted);
        var name = plain;
        for (var number = 2; !_schemas.TryAdd(name, new OpenApiSchema()); number++)
            name = $"{plain}{number}";
        return name;
    }

    /// <summary>Adds a schema for each derived type, and returns the schema of the base type.</summary>
    /// <remarks>
    /// A derived type has one schema for each base type under which it occurs, such as <c>PaymentCard</c>. Its
    /// discriminator depends on that base type, and is absent where the derived type itself is declared.
    /// </remarks>
    private OpenApiSchema AddHierarchy(IObjectCodec parent, string name)
    {
        var mapping = new Dictionary<string, OpenApiSchemaReference>();
        foreach (var (discriminator, derived) in parent.Derived)
        {
            var derivedName = Reserve(name + TypeNames.Describe(derived.Type));
            var added = ObjectOf([.. MembersOf(derived).Skip(parent.Members.Members.Length)]);
            _schemas[derivedName] = new OpenApiSchema { AllOf = [new OpenApiSchemaReference(name, document), added] };
            mapping[discriminator] = new(derivedName, document);
        }

        var schema = ObjectOf([
            new(MemberSet.Discriminator, ScalarOf(typeof(string)), IsRequired: parent.Type.IsAbstract),
            .. MembersOf(parent),
        ]);
        schema.Discriminator = new() { PropertyName = MemberSet.Discriminator, Mapping = mapping };
        return schema;
    }

    /// <summary>Lists the members of a class, beginning with those that it inherits.</summary>
    private IEnumerable<SchemaMember> MembersOf(IObjectCodec codec) =>
        codec.Members.Members.Zip(codec.Members.Children, (member, child) =>
            new SchemaMember(
                member.Name,
                SchemaOf(child.Codec, TypeNames.IsOfPlatform(codec.Type) ? null : _nullability.Create(member.Field))
            )
        );
}
