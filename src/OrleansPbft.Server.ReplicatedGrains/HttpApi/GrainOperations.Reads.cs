using static OrleansPbft.Server.ApiSchemas;

namespace OrleansPbft.Server;

// The operations that only a GrainsDocument has: typed reads of what each class lets clients read, and typed errors.
internal sealed partial class GrainOperations
{
    private static OpenApiSchema Text => ScalarOf(typeof(string));

    private static SchemaMember Next => new("next", OrNull(Text), IsRequired: false);

    private static string DescribeReaders(GrainClass grain, GrainData data)
    {
        var readers = grain
            .ReadersOf(data)
            .Select(static rule =>
                (rule.OwnerOnly ? "owners" : "all callers")
                + (
                    rule.Roles is null
                        ? ""
                        : $" with the role {string.Join(" or ", AllowReadAttribute.SplitRoles(rule.Roles))}"
                )
            );
        return $"{data}: readable by {string.Join(", and by ", readers)}.";
    }

    private void AddReadsAndErrors(GrainClass[] classes)
    {
        Array.ForEach(classes, AddReads);
        var error = AddErrors(classes);
        foreach (var operation in document.Paths.Values.SelectMany(static path => path.Operations!.Values))
            operation.Responses = new()
            {
                ["200"] = operation.Responses!["200"],
                ["default"] = new OpenApiResponse
                {
                    Description = "An error. See 'pbft docs errors http-errors'.",
                    Content = Content(error, "application/problem+json"),
                },
            };
    }

    private void AddReads(GrainClass grain)
    {
        AddRead("keys", ["keys"], GrainData.Keys, schema: null);
        AddRead("history", ["history"], GrainData.History, schema: null);
        if (grain.ReadersOf(GrainData.State) is [])
            return;
        var state = AddNamed($"{grain.Name}Data", ObjectOf([.. StatesOf(grain)]));
        var page = AddNamed(
            $"{grain.Name}Page",
            ObjectOf([
                new("grains", ArrayOf(ObjectOf([new("key", Text), new("state", state)]))),
                Next,
                new("unindexed", ScalarOf(typeof(int))),
            ])
        );
        AddRead("state", ["state"], GrainData.State, OrNull(state));
        if (grain.ReadersOf(GrainData.Keys) is not [])
            AddRead("states", ["states"], GrainData.State, page);
        foreach (var index in grain.Indexes)
            AddRead("indexes/{index}/states", ["indexes", index.Name, "states"], GrainData.State, page);
        foreach (var collection in grain.Facets.Where(static facet => facet.IsCollection))
            AddRead(
                "entries/{collection}",
                ["entries", collection.Name],
                GrainData.State,
                ObjectOf([
                    new("entries", OrNull(ArrayOf(EntryOf(collection))), IsRequired: false),
                    Next,
                    new("problem", OrNull(Text), IsRequired: false),
                ])
            );

        void AddRead(string route, string[] path, GrainData data, IOpenApiSchema? schema)
        {
            if (grain.ReadersOf(data) is [])
                return;
            var operation = CopyRead($"/v1/grains/{{grain}}/{route}", $"{grain.Name}Read_{string.Join('_', path)}");
            operation.Description = DescribeReaders(grain, data);
            if (schema is not null)
                operation.Responses = WithSuccess(operation, Content(schema));
            AddOperation(HttpMethod.Get, [grain.Name, .. path], operation);
        }
    }

    /// <summary>Each member is optional: an empty collection is left out, and a grain may have nothing but waiting work.</summary>
    private IEnumerable<SchemaMember> StatesOf(GrainClass grain)
    {
        if (grain.HasFields)
            yield return new(
                GrainRecord.Fields,
                ObjectOf([.. MembersOf(grain.Type, grain.Fields.Members, static _ => true)]),
                IsRequired: false
            );
        foreach (var facet in grain.Facets)
            yield return new(
                TypeMember.Escape(facet.Name),
                facet.IsCollection ? ObjectOf([new("count", ScalarOf(typeof(int)))]) : ContentOf(facet, facet.Codec),
                IsRequired: false
            );
        yield return new(GrainStates.Waiting, new OpenApiSchema(), IsRequired: false);
    }

    private IOpenApiSchema EntryOf(GrainFacet collection) =>
        collection.Kind == FacetKind.Dictionary && collection.Codec.Children.ToArray() is [var key, var value]
            ? ObjectOf([
                new("key", ValueOf(key.Codec, declared: null)),
                new("value", ContentOf(collection, value.Codec)),
            ])
            : ContentOf(collection, collection.Codec);

    /// <summary>The schema of a state, or of a collection's values. Those of a base class are never null.</summary>
    private IOpenApiSchema ContentOf(GrainFacet facet, Codec codec) =>
        facet.Parameter is { } injected
            ? SchemaOf(codec, _nullability.Create(injected).GenericTypeArguments[^1])
            : ValueOf(codec, declared: null);

    /// <summary>Adds one union for all operations, because a grain's exception also ends the calls of its callers.</summary>
    /// <remarks>The case for other errors does not name <c>exception</c>, so that a test of that member selects one case.</remarks>
    private OpenApiSchemaReference AddErrors(GrainClass[] classes)
    {
        SchemaMember[] common =
        [
            .. OptionalMembersOf(_schemas[nameof(ProblemDetails)])
                .Where(static member => member.Name is not ("exception" or "fields"))
                .Select(static member => member with { IsRequired = member.Name == "code" }),
        ];
        var thrown =
            from type in classes.SelectMany(PublishedTypes.ExceptionsOf).Distinct()
            let fields = GrainFailure.FieldsOf(type)
            where Codecs.Walk("", fields).All(static part => part.Codec.Problem is null)
            select AddNamed(
                $"GrainError{type.Name}",
                ObjectOf([
                    .. common,
                    new("exception", new OpenApiSchema { Type = JsonSchemaType.String, Enum = [type.FullName!] }),
                    new("fields", ObjectOf([.. MembersOf(type, fields.Members, static _ => true)])),
                ])
            );
        return AddNamed("GrainError", new() { AnyOf = [.. thrown, AddNamed("GrainErrorOther", ObjectOf(common))] });
    }

    private OpenApiSchemaReference AddNamed(string title, OpenApiSchema schema)
    {
        var name = Reserve(title);
        _schemas[name] = schema;
        return new(name, document);
    }
}
