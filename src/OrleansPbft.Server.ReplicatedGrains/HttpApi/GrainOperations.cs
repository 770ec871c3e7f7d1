using System.Reflection;
using System.Text.RegularExpressions;
using static OrleansPbft.Server.ApiSchemas;

namespace OrleansPbft.Server;

/// <summary>Adds an operation for each grain method, index and stream of events to the OpenAPI document, with its schemas.</summary>
internal sealed partial class GrainOperations(OpenApiDocument document)
{
    /// <summary>
    /// The route that serves all grain methods. The grain's key is in the query, because a key may contain any
    /// character.
    /// </summary>
    public const string Route = "/v1/grains/{grain}/{method}";

    private readonly Dictionary<Type, string> _names = [];
    private readonly HashSet<Type> _inArguments = [];
    private readonly NullabilityInfoContext _nullability = new();
    private readonly IDictionary<string, IOpenApiSchema> _schemas = document.Components!.Schemas!;
    private string? _sealed;

    /// <summary>True to also type reads and errors, and to leave out what only the operator can reach.</summary>
    public bool IsForPartners { get; init; }

    /// <summary>
    /// Replaces the generic operation of <see cref="Route"/> with one operation for each grain method. Each inherits
    /// the generic operation's parameters and error responses.
    /// </summary>
    public void Add(IEnumerable<GrainClass> classes)
    {
        var general = document.Paths[Route].Operations![HttpMethod.Post];
        document.Paths.Remove(Route);
        _inArguments.UnionWith(
            from grain in classes
            from method in CallableMethodsOf(grain)
            from parameter in method.Parameters
            from part in Codecs.Walk("", parameter.Codec)
            select part.Codec.Type
        );
        foreach (var grain in classes)
        {
            Array.ForEach(grain.Indexes, AddIndex);
            if (!IsForPartners || grain.ReadersOf(GrainData.Events) is not [])
                AddEvents(grain);
            foreach (var method in CallableMethodsOf(grain))
            {
                var title = ToIdentifier(grain.Name + method.Name);
                var responses = WithSuccess(general, Content(AnswerOf(method, title)));
                var operation = new OpenApiOperation
                {
                    OperationId = NotInNames().Replace($"{grain.Name}_{method.Name}", "_"),
                    Summary = $"{method.Contract}",
                    Tags = general.Tags,
                    Security = general.Security,
                    Parameters =
                    [
                        .. general.Parameters!.Where(parameter =>
                            parameter.In != ParameterLocation.Path
                            && (!method.IsReadOnly || parameter.Name != InputGuard.IdHeader)
                        ),
                    ],
                    RequestBody = method.Parameters.Any()
                        ? new OpenApiRequestBody { Required = true, Content = Content(ArgumentsOf(method, title)) }
                        : null,
                    Responses = responses,
                };
                DescribeRoles(operation, grain.Get(method.Name).Rule);
                AddOperation(HttpMethod.Post, [grain.Name, method.Name], operation);
            }
        }

        if (IsForPartners)
            AddReadsAndErrors([.. classes]);
    }

    [GeneratedRegex("[^A-Za-z0-9_]+", RegexOptions.NonBacktracking)]
    private static partial Regex NotInNames();

    /// <summary>In <c>x-roles</c>, the caller needs one role of each list. An empty list admits every caller with a name.</summary>
    private static void DescribeRoles(OpenApiOperation operation, AccessRule rule)
    {
        var needs = rule
            .Roles.Select(static roles => roles is [] ? "a name" : $"the role {string.Join(" or ", roles)}")
            .Distinct();
        operation.Description = needs.Any()
            ? $"The caller needs {string.Join(", and ", needs)}."
            : "Everybody may call this.";
        operation.Extensions = new Dictionary<string, IOpenApiExtension>
        {
            ["x-roles"] = new JsonNodeExtension(
                new JsonArray([
                    .. rule.Roles.Select(static roles => new JsonArray([
                        .. roles.Select(static role => (JsonNode)role),
                    ])),
                ])
            ),
        };
    }

    private IEnumerable<GrainMethod> CallableMethodsOf(GrainClass grain) =>
        from entry in grain.Methods
        where !entry.Rule.IsOnlyForGrains && !(IsForPartners && entry.Method.TakesObservers)
        select entry.Method;

    /// <summary>True if an object may lack the member, whichever of the derived classes it has.</summary>
    private static bool HasDefault(IObjectCodec codec, TypeMember member) =>
        codec
            .Derived.Select(static derived => derived.Codec.Type)
            .Append(codec.Type)
            .All(type => type.IsAbstract || MemberDefaults.Of(type)?.Has(member) == true);

    private static Dictionary<string, IOpenApiMediaType> Content(
        IOpenApiSchema schema,
        string type = "application/json"
    ) => new() { [type] = new OpenApiMediaType { Schema = schema } };

    private static OpenApiResponses WithSuccess(
        OpenApiOperation general,
        Dictionary<string, IOpenApiMediaType> content
    ) =>
        new(general.Responses!)
        {
            ["200"] = new OpenApiResponse { Description = "OK", Content = content },
        };

    private static string ToIdentifier(string name) => NotInNames().Replace(name, "_").TrimEnd('_');

    private void AddOperation(HttpMethod method, string[] segments, OpenApiOperation operation)
    {
        var path = $"/v1/grains/{string.Join('/', segments.Select(Uri.EscapeDataString))}";
        document.Paths.TryAdd(path, new OpenApiPathItem { Operations = [] }); // a method may have the name "events"
        document.Paths[path].Operations![method] = operation;
    }

    /// <summary>Copies the GET operation of a route, for a path without placeholders.</summary>
    private OpenApiOperation CopyRead(string route, string id)
    {
        var general = document.Paths[route].Operations![HttpMethod.Get];
        return new(general)
        {
            OperationId = ToIdentifier(id),
            Parameters = [.. general.Parameters!.Where(static parameter => parameter.In != ParameterLocation.Path)],
        };
    }

    /// <summary>Adds an operation that names the parts of one index.</summary>
    private void AddIndex(GrainIndex index)
    {
        var operation = CopyRead(IndexesApi.Route, $"{index.Grain.Name}Index_{index.Name}");
        operation.Summary = $"Finds grains by {index.Contract}";
        AddOperation(HttpMethod.Get, [index.Grain.Name, "indexes", index.Name], operation);
    }

    /// <summary>Adds the stream of a class that publishes events. Its schema is that of one server-sent event's data.</summary>
    private void AddEvents(GrainClass grain)
    {
        if (PublishedTypes.Of(grain).ToArray() is not [_, ..] types)
            return;
        var union = Reserve($"{grain.Name}Event");
        _schemas[union] = new OpenApiSchema
        {
            AnyOf =
            [
                .. types.Select(type =>
                    AddEvent(
                        union + TypeNames.Describe(type),
                        TypeNames.DescribeByAlias(type),
                        ValueOf(grain.Codecs.Of(type), declared: null)
                    )
                ),
                AddEvent($"{union}Erased", StoredEvent.ErasedName, new OpenApiSchema { Type = JsonSchemaType.Null }),
            ],
        };
        var operation = CopyRead(GrainsApi.EventsRoute, $"{grain.Name}Events_Watch");
        operation.Responses = WithSuccess(
            operation,
            Content(new OpenApiSchemaReference(union, document), "text/event-stream")
        );
        AddOperation(HttpMethod.Get, [grain.Name, "events"], operation);
    }

    private OpenApiSchemaReference AddEvent(string title, string eventName, IOpenApiSchema data)
    {
        var name = Reserve(title);
        _schemas[name] = ObjectOf([
            new("position", ScalarOf(typeof(EventPosition))),
            new("time", ScalarOf(typeof(DateTimeOffset))),
            new("key", ScalarOf(typeof(string))),
            new("name", new OpenApiSchema { Type = JsonSchemaType.String, Enum = [eventName] }),
            new("data", data),
            new("namespace", OrNull(ScalarOf(typeof(string))), IsRequired: false),
        ]);
        return new(name, document);
    }

    private OpenApiSchema ArgumentsOf(GrainMethod method, string title)
    {
        List<SchemaMember> members = [];
        foreach (var (parameter, codec) in method.Parameters)
        {
            var declared = _nullability.Create(parameter);
            var schema =
                !parameter.HasDefaultValue ? SchemaOf(codec, declared)
                : declared.WriteState == NullabilityState.NotNull ? OrAbsent(ValueOf(codec, declared))
                : OrNull(ValueOf(codec, declared));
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
        var isNullable =
            codec is IUnionCodec union ? union.Cases.Any(static one => one.AllowsNull(Annotation.Unknown))
            : codec.Type.IsValueType ? Nullable.GetUnderlyingType(codec.Type) is not null
            : declared?.ReadState != NullabilityState.NotNull;
        return isNullable ? OrNull(ValueOf(codec, declared)) : ValueOf(codec, declared);
    }

    /// <summary>The schema of a type's values other than null.</summary>
    private IOpenApiSchema ValueOf(Codec codec, NullabilityInfo? declared)
    {
        if (codec is IObjectCodec or IEnumCodec)
            return ReferenceTo(codec);
        if (codec is ISealedCodec)
            return new OpenApiSchemaReference(_sealed ??= AddSealed(), document);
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

    private string AddSealed()
    {
        var name = Reserve("Sealed");
        _schemas[name] = ObjectOf([
            new(SealedEnvelope.ReadersMember, ArrayOf(ScalarOf(typeof(string)))),
            new(SealedEnvelope.BytesMember, ScalarOf(typeof(byte[]))),
        ]);
        return name;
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
            // The base type's name has the type arguments already.
            var isImplied =
                parent is IUnionCodec || (derived.Type.IsGenericType && ClosedHierarchy.IsClosed(parent.Type));
            var derivedName = Reserve(name + (isImplied ? discriminator : TypeNames.Describe(derived.Type)));
            var added = ObjectOf([.. MembersOf(derived).Skip(parent.Members.Members.Length)]);
            _schemas[derivedName] = new OpenApiSchema { AllOf = [new OpenApiSchemaReference(name, document), added] };
            mapping[discriminator] = new(derivedName, document);
        }

        var schema = ObjectOf([
            new(MemberSet.Discriminator, ScalarOf(typeof(string)), IsRequired: parent.IsAbstract),
            .. MembersOf(parent),
        ]);
        schema.Discriminator = new() { PropertyName = MemberSet.Discriminator, Mapping = mapping };
        return schema;
    }

    /// <summary>Lists the members of a class, beginning with those that it inherits.</summary>
    /// <remarks>
    /// A class has one schema, so that a client can send back what it has read. The schema names no <c>default</c>,
    /// because openapi-typescript would then require the member again.
    /// </remarks>
    private IEnumerable<SchemaMember> MembersOf(IObjectCodec codec) =>
        MembersOf(codec.Type, codec.Members, member =>
            !(_inArguments.Contains(codec.Type) && HasDefault(codec, member))
        );

    private IEnumerable<SchemaMember> MembersOf(Type owner, MemberSet members, Func<TypeMember, bool> isRequired) =>
        members.Members.Zip(members.Children, (member, child) =>
            new SchemaMember(
                member.Name,
                member.Parameter is { } held && child.Codec is not IUnionCodec
                    ? ValueOf(child.Codec, _nullability.Create(held))
                    : SchemaOf(child.Codec, TypeNames.IsOfPlatform(owner) ? null : _nullability.Create(member.Field)),
                isRequired(member)
            )
        );
}
