namespace OrleansPbft.ReplicatedGrains;

/// <summary>Describes what the current code of a grain class stores. It runs no code of the application.</summary>
internal sealed class SchemaBuilder
{
    // A generic type can expand without end. Beyond these limits, a type has no definition.
    private const int MaxTypes = 2000;
    private const int MaxNameChars = 300;

    private readonly GrainClass _grain;
    private readonly OrderedDictionary<Codec, string> _names = [];
    private readonly bool _describesSecrets;

    private SchemaBuilder(GrainClass grain, bool describesSecrets) =>
        (_grain, _describesSecrets) = (grain, describesSecrets);

    /// <param name="slots">The messages to describe. Those that the class does not have are left out.</param>
    public static SchemaLine Describe(GrainClass grain, IEnumerable<MessageSlot> slots) =>
        new SchemaBuilder(grain, describesSecrets: false).DescribeGrain(slots);

    /// <summary>Describes a method for its callers, who also need the types of the values that they seal.</summary>
    public static SchemaLine DescribeCall(GrainClass grain, string method) =>
        new SchemaBuilder(grain, describesSecrets: true).DescribeGrain([new(SchemaKind.Call, method)]);

    public static IEnumerable<SchemaLine> Sort(IEnumerable<SchemaLine> lines) =>
        lines.OrderBy(static line => line.Kind).ThenBy(static line => line.Key, StringComparer.Ordinal);

    /// <summary>The name of a class or an enum, which has none of the signs of a <see cref="SchemaType"/>.</summary>
    private static string NameOf(Type type)
    {
        if (type.IsAssignableTo(typeof(ICaseHolder)))
            return string.Join('.', type.GenericTypeArguments.Select(NameOf));
        var name = TypeNames.Describe(type).Replace('<', '(').Replace('>', ')').Replace(',', ';').Replace('?', '*');
        return (char.IsAsciiLetterLower(name[0]) ? "@" : "") + name.Replace(" ", "", StringComparison.Ordinal);
    }

    private static string? TupleNamesOf(TypeMember member) =>
        TupleNamesOf(member.Parameter ?? (ICustomAttributeProvider)member.Field);

    private static string? TupleNamesOf(ICustomAttributeProvider? declaration) =>
        declaration?.GetCustomAttributes(typeof(TupleElementNamesAttribute), inherit: false)
            is [TupleElementNamesAttribute tuple]
            ? string.Join(',', tuple.TransformNames)
            : null;

    /// <summary>
    /// Describes the tuples that a method exchanges with its callers and their observers. Only their elements travel
    /// without names, so no reader could notice that they have changed places.
    /// </summary>
    private static IEnumerable<SchemaLine> DescribeTuples(string name, GrainMethod method, bool isOfObserver = false)
    {
        var values = method.Parameters.Concat(
            method.Result is { } result ? [(method.Info.ReturnParameter, result)] : []
        );
        foreach (var (parameter, root) in values)
        {
            var start = $"{name}({parameter.Name})";
            var parts = Codecs.Walk(start, root).ToArray();
            // A class may get another name, or another first path. So its members have a line for each.
            var members =
                from part in parts
                from member in (part.Codec as IObjectCodec)?.Members.Members ?? []
                from owner in new[] { part.Path, NameOf(part.Codec.Type) }
                select (owner + member.Step, TupleNamesOf(member));
            foreach (var (path, names) in members.Prepend((start, TupleNamesOf(parameter))))
            {
                if (names is not null)
                    yield return new(SchemaKind.Tuple, path) { TupleNames = names };
            }

            var observed = parts
                .Select(static part => part.Codec.Type)
                .Where(type => !isOfObserver && type.IsInterface && type.IsAssignableTo(typeof(IGrainObserver)))
                .SelectMany(static observer => observer.GetInterfaces().Append(observer))
                .SelectMany(static observer => observer.GetMethods())
                .Where(static callback => GrainMethod.FindProblem(callback) is null)
                .Select(GrainMethod.Of)
                .SelectMany(callback => DescribeTuples($"{start}.{callback.Name}", callback, isOfObserver: true));
            foreach (var line in observed.OrderBy(static line => line.TupleNames, StringComparer.Ordinal))
                yield return line;
        }
    }

    private static SchemaLine DescribeEnum(Codec codec, string key)
    {
        var fields = codec
            .Type.GetFields(BindingFlags.Public | BindingFlags.Static)
            .OrderBy(static field => field.MetadataToken);
        return new(codec.Type.IsDefined(typeof(FlagsAttribute)) ? SchemaKind.Flags : SchemaKind.Enum, key)
        {
            Children = [.. fields.Zip(((IEnumCodec)codec).Names, DescribeValue)],
            Source = codec.Type,
        };

        SchemaLine DescribeValue(FieldInfo field, string name) =>
            new(SchemaKind.Value, name)
            {
                Name = field.Name,
                Number = FormattableString.Invariant($"{field.GetRawConstantValue()}"),
                StoredAs = Formats.Text.Decode(ValueWriter.Encode(codec, field.GetValue(null), ValueUse.Record, name)),
            };
    }

    private IEnumerable<SchemaLine> Retire(IEnumerable<string> keys) =>
        keys.Distinct()
            .Select(key => new SchemaLine(SchemaKind.Retired, key)
            {
                Number = _grain.Version == 0 ? null : $"{_grain.Version}",
            });

    private SchemaLine DescribeGrain(IEnumerable<MessageSlot> slots)
    {
        var observed = _grain.Callbacks.Observers.Select(static observer => new MessageSlot(
            SchemaKind.Observer,
            TypeNames.DescribeByAlias(observer.GenericTypeArguments[0])
        ));
        // Any client might cause the first such call between the check of an upgrade and the upgrade.
        var oneWay = _grain
            .Methods.Where(static entry => entry.Method.IsOneWay)
            .Select(static entry => new MessageSlot(SchemaKind.Call, entry.Method.Name));
        // Types with equal names are numbered as they are met, so the order must not depend on the caller.
        List<SchemaLine> lines =
        [
            new(SchemaKind.Fields, GrainRecord.Fields) { Type = TypeOf(_grain.Fields) },
            .. _grain.Facets.OrderBy(static facet => facet.Name, StringComparer.Ordinal).Select(DescribeFacet),
            .. slots
                .Union(observed)
                .Union(oneWay)
                .OrderBy(static slot => slot.Kind)
                .ThenBy(static slot => slot.Key, StringComparer.Ordinal)
                .Select(DescribeSlot)
                .OfType<SchemaLine>(),
            .. _grain
                .Methods.SelectMany(static entry => DescribeTuples(entry.Method.Name, entry.Method))
                .DistinctBy(static line => line.Key),
            .. _grain
                .ImplicitSubscriptions.Select(static attribute =>
                    attribute.Predicate.PredicatePattern.Split(':', 2)[^1]
                )
                .Distinct()
                .Select(static space => new SchemaLine(SchemaKind.Subscription, space)),
            .. Retire(_grain.RetiredStates),
            .. _grain.RetiredEvents.Select(static name => new SchemaLine(SchemaKind.RetiredEvent, name)),
            .. _grain.Migrations.Select(static migration => new SchemaLine(SchemaKind.Migration, $"{migration.Number}")
            {
                Name = migration.Name,
            }),
        ];
        for (var i = 0; i < _names.Count; i++)
        {
            var (codec, key) = _names.GetAt(i);
            lines.Add(codec is IEnumCodec ? DescribeEnum(codec, key) : DescribeClass(codec, key));
        }

        return new(SchemaKind.Grain, _grain.Name)
        {
            Name = _grain.Interface.Type.Name,
            Type = _grain.Interface.KeyType.ToLowerInvariant(),
            Children = [.. Sort(lines)],
        };
    }

    private SchemaLine DescribeFacet(GrainFacet facet)
    {
        var kind = facet switch
        {
            { IsCollection: false } => SchemaKind.State,
            { IsQueue: true } => SchemaKind.Queue,
            { KeyOfEntry: null } => SchemaKind.List,
            { Parameter.ParameterType.GenericTypeArguments: [_] } => SchemaKind.Set,
            _ => SchemaKind.Dictionary,
        };
        return Declare(kind, facet.Name, facet.Parameter?.Name, facet.Codec, facet.Parameter);
    }

    private SchemaLine? DescribeSlot(MessageSlot slot)
    {
        var (kind, key) = slot;
        var method = _grain.Find(key)?.Method;
        return kind switch
        {
            SchemaKind.Call when method is not null => new(kind, key)
            {
                Name = TypeNames.AliasOf(method.Info) is null ? key : method.Info.Name,
                Children =
                [
                    .. method.Parameters.Select(
                        (entry, position) =>
                            Declare(
                                SchemaKind.Parameter,
                                $"{position}",
                                entry.Parameter.Name,
                                entry.Codec,
                                entry.Parameter
                            )
                    ),
                ],
            },
            SchemaKind.Result when method?.Result is { } result => Declare(
                kind,
                key,
                key,
                result,
                method.Info.ReturnParameter
            ),
            SchemaKind.Callback when _grain.Callbacks.FindInput(key) is var (input, parameter) => Declare(
                kind,
                key,
                key,
                _grain.Codecs.Of(input),
                parameter
            ),
            SchemaKind.Observer when _grain.Callbacks.ObserverFor(key)?.GenericTypeArguments is [var item] => Declare(
                kind,
                key,
                key,
                _grain.Codecs.Of(item)
            ),
            SchemaKind.Event when _grain.KnownTypes.Find(key) is { } type => Declare(
                kind,
                key,
                TypeNames.Describe(type),
                _grain.Codecs.Of(type)
            ),
            _ => null,
        };
    }

    private SchemaLine DescribeClass(Codec codec, string key)
    {
        var members = MemberSet.Of(codec)!;
        string[] bases =
        [
            .. TypeNames
                .AncestorsOf(codec.Type.BaseType)
                .TakeWhile(static type => !TypeNames.IsOurs(type))
                .Select(NameOf),
        ];
        return new(SchemaKind.Class, key)
        {
            Name = NameOf(codec.Type),
            Bases =
                codec is IUnionCodec ? SchemaLine.UnionBase
                : bases is [] ? null
                : string.Join(',', bases),
            Source = codec.Type,
            Children =
            [
                .. members.Members.Zip(members.Children, DescribeMember),
                .. Retire(members.Retired),
                .. ((codec as IObjectCodec)?.Derived ?? []).Select(DescribeDerived),
            ],
        };

        SchemaLine DescribeMember(TypeMember member, (string Step, Codec Codec) child) =>
            new(SchemaKind.Member, member.StoredName)
            {
                Name = member.Declared,
                Json = member.Name,
                Type = TypeOf(child.Codec),
                TupleNames = TupleNamesOf(member),
                // An abstract class gets its defaults from each derived class.
                Source = codec.Type.IsAbstract ? null : new DefaultProbe(codec, member, child.Codec),
            };

        SchemaLine DescribeDerived((string Name, IObjectCodec Codec) derived, int index) =>
            Declare(
                SchemaKind.Derived,
                derived.Name,
                NameOf((codec as IUnionCodec)?.Cases[index].Type ?? derived.Codec.Type),
                (Codec)derived.Codec
            );
    }

    private SchemaLine Declare(
        SchemaKind kind,
        string key,
        string? name,
        Codec codec,
        ParameterInfo? parameter = null
    ) =>
        new(kind, key)
        {
            Name = name ?? key,
            Type = TypeOf(codec),
            TupleNames = TupleNamesOf(parameter),
            Source = parameter,
        };

    /// <summary>Returns the text of a <see cref="SchemaType"/>. Types that store the same values alike share one.</summary>
    private string TypeOf(Codec codec)
    {
        var type = codec.Type;
        if (codec is ISealedCodec secret)
            return _describesSecrets ? $"{SchemaType.Sealed}<{TypeOf(secret.Content)}>" : SchemaType.Sealed;
        if (
            codec is IEnumCodec or FieldsCodec
            || (codec is IObjectCodec && !(type.IsGenericType && TypeNames.IsOfPlatform(type)))
        )
            return Define(codec);
        if (type.IsAssignableTo(typeof(IAddressable)))
            return type.IsAssignableTo(typeof(IGrainObserver)) ? "observer" : "grain";
        var name = type.Name.Split('`')[0];
        var arguments = string.Join(',', codec.Children.Select(child => TypeOf(child.Codec)));
        if (arguments is "")
            return name == nameof(IAsyncStream<>) ? "stream" : name.ToLowerInvariant();
        if (Nullable.GetUnderlyingType(type) is not null)
            return arguments + "?";
        var family =
            type.IsArray ? (type.IsSZArray ? "list" : $"array{type.GetArrayRank()}")
            : codec is IObjectCodec ? (name == nameof(KeyValuePair) ? "pair" : "tuple")
            : type.GenericTypeArguments is [_, _] ? "map"
            : name.EndsWith("Set", StringComparison.Ordinal) ? "set"
            : name.EndsWith("Stack", StringComparison.Ordinal) ? "stack"
            : "list";
        return $"{family}<{arguments}>";
    }

    private string Define(Codec codec)
    {
        if (_names.TryGetValue(codec, out var key))
            return key;
        var name = key = NameOf(codec.Type);
        if (name.Length > MaxNameChars || _names.Count == MaxTypes)
            return "other";
        for (var number = 2; _names.ContainsValue(key); number++)
            key = $"{name}#{number}";
        return _names[codec] = key;
    }
}
