namespace OrleansPbft.ReplicatedGrains;

/// <summary>Finds a null in a part of a value whose declaration allows none. Thread-safe.</summary>
/// <remarks>
/// The value must have passed its codec, which has refused cycles, and has charged for the size. Of the
/// application's code, only the getter of a field that is null runs.
/// </remarks>
internal sealed class NullCheck
{
    private static readonly ConditionalWeakTable<Codec, NullCheck> OfTypes = [];

    private readonly ConcurrentDictionary<(Codec, string), NullCheck> _known; // so that a recursive type has few checks
    private readonly Codec _codec;
    private readonly Annotation _declared;
    private readonly bool _hasReferences;
    private StrongBox<bool>? _allowsNullUnion; // another thread could see half of a bool?

    private NullCheck(Codec codec, Annotation declared, ConcurrentDictionary<(Codec, string), NullCheck> known)
    {
        (_codec, _declared, _known) = (codec, declared, known);
        if (Nullable.GetUnderlyingType(codec.Type) is not null)
            (_codec, _declared) = (codec.Children.Single().Codec, declared[0] with { IsNeverNull = false });
        _hasReferences = Codecs
            .Walk("", _codec)
            .Any(static part =>
                part.Codec is IUnionCodec || part.Codec.Children.Any(static child => !child.Codec.Type.IsValueType)
            );
    }

    private bool IsNeeded => _hasReferences || (_declared.IsNeverNull && !_codec.Type.IsValueType);

    private (FieldInfo Field, string Step, NullCheck Check)[] Members =>
        field ??= [
            .. from member in MemberSet.Of(_codec)!.Members.Zip(MemberSet.Of(_codec)!.FieldCodecs)
            let check = For(member.Second, _declared.OfField(_codec.Type, member.First.Field))
            where check.IsNeeded
            select (member.First.Field, member.First.Step, check),
        ];

    private Dictionary<Type, NullCheck> Derived =>
        field ??= ((IObjectCodec)_codec).Derived.ToDictionary(
            static derived => derived.Codec.Type,
            derived => For((Codec)derived.Codec, ClosedHierarchy.Annotate(derived.Codec.Type, _codec.Type, _declared))
        );

    private Dictionary<UnionCase, NullCheck> Cases =>
        field ??= ((IUnionCodec)_codec)
            .Cases.Zip(((IUnionCodec)_codec).Derived, (one, holder) =>
            {
                var declared = Annotation.Of(one.Parameter, _declared);
                var isWrapped = Nullable.GetUnderlyingType(one.Parameter.ParameterType) is not null;
                return (one, For(holder.Codec.Members.FieldCodecs[0], isWrapped ? declared[0] : declared));
            })
            .ToDictionary();

    /// <summary>The checks of a dictionary's keys and values, or of the elements of another collection.</summary>
    private NullCheck[] Elements =>
        field ??= [
            .. (
                _codec.Type is { IsArray: true, IsSZArray: false } ? _codec.Children.Single().Codec : _codec
            ).Children.Select((child, index) => For(child.Codec, _declared[index])),
        ];

    /// <summary>Returns null if the parameter's values have no parts that could be null.</summary>
    public static NullCheck? Of(ParameterInfo parameter, Codec codec) =>
        new NullCheck(codec, Annotation.Of(parameter), []) is { _hasReferences: true } check ? check : null;

    /// <summary>Checks the members of a type that no parameter declares, such as that of a stream's items.</summary>
    public static NullCheck Of(Codec codec) =>
        OfTypes.GetValue(codec, static codec => new(codec, Annotation.Unknown, []));

    public static NullCheck Of(Codec codec, Annotation declared) => new(codec, declared, []);

    /// <summary>Like <see cref="FindNull"/>, for what a <see cref="FieldsCodec"/> has read. A missing field gets its initializer's value.</summary>
    public string? FindInFields(object fields)
    {
        var (partial, isComplete) = (fields as PartialFields, true);
        var missing = MemberSet.Of(_codec)!.Members.Where((_, index) => partial?.IsRead[index] == false);
        return FindInMembers(
            partial?.Holder ?? fields,
            ref isComplete,
            [.. missing.Select(static member => member.Field)]
        );
    }

    /// <summary>Returns the path of such a null; null if there is none.</summary>
    /// <param name="isComplete">Cleared if the value has a query or a view, whose enumeration may run code.</param>
    public string? FindNull(object? value, ref bool isComplete)
    {
        if (value is null)
            return _declared.IsNeverNull ? "" : null;
        if (!_hasReferences)
            return null;
        if (_codec is IUnionCodec union)
            return FindInUnion(union, value, ref isComplete);
        if (_codec is IObjectCodec)
            return (value.GetType() == _codec.Type ? this : Derived[value.GetType()]).FindInMembers(
                value,
                ref isComplete
            );
        if (IsFilled(value))
            return Elements is [var keys, var values]
                ? keys.FindInElements(((IDictionary)value).Keys, "[key]", ref isComplete)
                    ?? values.FindInElements(((IDictionary)value).Values, "[]", ref isComplete)
                : Elements[0].FindInElements((IEnumerable)value, "[]", ref isComplete);
        isComplete = false;
        return null;
    }

    /// <summary>True for a collection that has its elements. The compiler generates the class of a collection expression.</summary>
    private static bool IsFilled(object collection) =>
        collection.GetType() is var type
        && (
            type.IsArray
            || (type is { IsNested: false, Namespace: "System.Collections.Generic" or "System.Collections.Immutable" })
            || (collection is ICollection && type.IsDefined(typeof(CompilerGeneratedAttribute)))
        );

    /// <summary>True if a getter such as <c>field ??= []</c> has a value for a field that is null. It runs on a copy.</summary>
    private static bool HidesNull(FieldInfo field, object owner)
    {
        if (field.FieldType.IsValueType || Annotation.PropertyOf(field)?.GetMethod is not { } getter)
            return false;
        try
        {
            return getter.Invoke(Clone(owner), BindingFlags.DoNotWrapExceptions, null, null, null) is not null;
        }
        // The getter needs the value. A limit of the call stays exceeded, whoever catches its exception.
        catch (Exception failure) when (!ReplicatedState.IsOfThisMachine(failure))
        {
            return false;
        }
    }

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = nameof(MemberwiseClone))]
    private static extern object Clone(object owner);

    private NullCheck For(Codec codec, Annotation declared) =>
        _known.GetOrAdd((codec, $"{declared}"), _ => new(codec, declared, _known));

    private string? FindInUnion(IUnionCodec codec, object union, ref bool isComplete)
    {
        if (codec.Open(union) is ({ } held, var value))
            return Cases[held].FindNull(value, ref isComplete) is { } path ? $".{held.Key}{path}" : null;
        return (_allowsNullUnion ??= new(codec.Cases.Any(one => one.AllowsNull(_declared)))).Value ? null : "";
    }

    private string? FindInMembers(object owner, ref bool isComplete, FieldInfo[]? skipped = null)
    {
        foreach (var (field, step, check) in Members)
        {
            if (
                skipped?.Contains(field) != true
                && check.FindNull(field.GetValue(owner), ref isComplete) is { } path
                && !(path is "" && HidesNull(field, owner))
            )
                return step + path;
        }

        return null;
    }

    /// <remarks>The least path counts, because some collections have another order at each replica.</remarks>
    private string? FindInElements(IEnumerable elements, string step, ref bool isComplete)
    {
        if (!IsNeeded)
            return null;
        string? least = null;
        foreach (var element in elements)
        {
            if (
                FindNull(element, ref isComplete) is { } path
                && (least is null || string.CompareOrdinal(path, least) < 0)
            )
                least = path;
        }

        return least is null ? null : step + least;
    }
}
