namespace OrleansPbft.ReplicatedGrains;

/// <summary>Describes all code that some methods can run, in a text that stays the same when they are built again.</summary>
/// <remarks>The text has no metadata tokens, because those change with unrelated code.</remarks>
internal abstract class CodeText
{
    private const BindingFlags Declared = TypeMember.Own | BindingFlags.Static;

    private readonly StringBuilder _text = new();
    private readonly OrderedDictionary<MethodBase, int> _methods = []; // numbered in the order of their discovery
    private readonly Dictionary<(Module, int Token), int> _others = []; // types and fields, likewise
    private int _readMethods;

    public override string ToString() => _text.ToString();

    protected static (Module, int) IdOf(MemberInfo member) => (member.Module, member.MetadataToken);

    /// <summary>True if the assembly's code is read. Other code is only named.</summary>
    protected abstract bool IsFollowed(Assembly assembly);

    /// <summary>Identifies a field of a followed type.</summary>
    protected abstract string KeyOf(FieldInfo field);

    /// <summary>Identifies a followed type.</summary>
    protected abstract string NameOf(Type type);

    /// <summary>Lists the types whose overrides a virtual call can reach, in a stable order.</summary>
    protected abstract IEnumerable<Type> ImplementationsOf(Type owner);

    /// <summary>Tells a followed type from others of which <see cref="NameOf"/> says the same.</summary>
    protected virtual string DiscriminatorsOf(Type type) => "";

    /// <summary>True if .NET may call this virtual method of an object that the code has.</summary>
    protected virtual bool MayBeCalled(MethodInfo method) => true;

    protected bool IsFollowed(Type type) => !type.HasElementType && IsFollowed(type.Assembly);

    protected string NumberOf(MemberInfo member)
    {
        _others.TryAdd(IdOf(member), _others.Count);
        return string.Create(CultureInfo.InvariantCulture, $"#{_others[IdOf(member)]}");
    }

    protected void Add(string word) => _text.Append(word).Append('\n');

    /// <summary>Reads the methods that were added, and all that they call. Returns false if there were none.</summary>
    protected bool ReadMethods()
    {
        var before = _readMethods;
        while (_readMethods < _methods.Count)
            Read(_methods.GetAt(_readMethods++).Key);
        return _readMethods > before;
    }

    protected virtual void Read(MethodBase method)
    {
        Add("method");
        if (method.GetMethodBody() is not { } body)
            return;

        var ofType = method.DeclaringType!.GetGenericArguments();
        var ofMethod = method.IsGenericMethod ? method.GetGenericArguments() : null;
        foreach (var (code, token, bytes) in ILInstruction.Decode(body.GetILAsByteArray()!))
        {
            Add(code.Name!);
            if (
                code.OperandType
                is OperandType.InlineField
                    or OperandType.InlineMethod
                    or OperandType.InlineTok
                    or OperandType.InlineType
            )
                AddMember(method.Module.ResolveMember(token, ofType, ofMethod)!, code);
            else
                Add(code == OpCodes.Ldstr ? method.Module.ResolveString(token) : Convert.ToHexString(bytes.Span));
        }

        foreach (var clause in body.ExceptionHandlingClauses)
        {
            Add(string.Create(CultureInfo.InvariantCulture, $"{clause.Flags} {clause.TryOffset} {clause.TryLength}"));
            if (clause.Flags == ExceptionHandlingClauseOptions.Clause)
                AddName(clause.CatchType!);
        }
    }

    protected virtual void AddMember(MemberInfo member, OpCode code)
    {
        if (member is Type type)
            AddInstance(type);
        else if (member is FieldInfo field)
            AddField(field);
        else
            AddCall((MethodBase)member);
    }

    /// <remarks>A field with constant data is named by the hash of that data.</remarks>
    protected void AddKey(FieldInfo field) =>
        Add(
            !IsFollowed(field.DeclaringType!) || field.Attributes.HasFlag(FieldAttributes.HasFieldRVA)
                ? field.Name
                : KeyOf(field)
        );

    protected void AddCall(MethodBase method)
    {
        var owner = method.DeclaringType!;
        if (method.IsGenericMethod)
            Array.ForEach(method.GetGenericArguments(), AddInstance);
        if (method.IsConstructor)
            AddInstance(owner);

        if (!IsFollowed(owner))
        {
            AddName(owner);
            Add(method.Name);
            Array.ForEach(method.GetParameters(), parameter => AddName(parameter.ParameterType));
            return;
        }

        Follow(method);
        if (method is { IsVirtual: true, IsFinal: false })
            FollowVirtual(ImplementationsOf(owner), method.Name);
    }

    /// <summary>Adds a type with the methods that .NET may call on its objects, such as MoveNext and ToString.</summary>
    protected void AddInstance(Type type)
    {
        AddName(type);
        if (!type.IsGenericParameter && IsFollowed(type))
            Add(DiscriminatorsOf(type));
        if (
            !type.IsGenericParameter
            && !type.IsAssignableTo(typeof(IAddressable))
            && !type.IsAssignableTo(typeof(IGrainInstance))
        )
            FollowVirtual(TypeNames.AncestorsOf(type), name: null);
    }

    protected void AddName(Type type)
    {
        Add(
            type switch
            {
                { IsArray: true } => $"[{new string(',', type.GetArrayRank() - 1)}]",
                { HasElementType: true } => "&",
                { IsGenericParameter: true } => new string('!', type.GenericParameterPosition + 1),
                _ => IsFollowed(type) ? NameOf(type) : type.Name,
            }
        );
        Array.ForEach(type.HasElementType ? [type.GetElementType()!] : type.GenericTypeArguments, AddName);
    }

    private void AddField(FieldInfo field)
    {
        var owner = field.DeclaringType!;
        AddKey(field);
        AddName(field.FieldType);
        if (field.IsStatic && IsFollowed(owner) && owner.TypeInitializer is { } initializer)
            Follow(initializer);
    }

    /// <param name="name">Null for all virtual methods.</param>
    private void FollowVirtual(IEnumerable<Type> types, string? name)
    {
        var methods = types
            .Where(IsFollowed)
            .SelectMany(static type => type.GetMethods(Declared).OrderBy(static method => method.MetadataToken));
        foreach (
            var method in methods.Where(method =>
                method.IsVirtual && (name is null ? MayBeCalled(method) : method.Name.Split('.')[^1] == name)
            )
        )
            Follow(method);
    }

    private void Follow(MethodBase method)
    {
        var definition = method.Module.ResolveMethod(method.MetadataToken)!; // without type arguments, which could grow for ever
        _methods.TryAdd(definition, _methods.Count);
        Add(_methods[definition].ToString(CultureInfo.InvariantCulture));
    }
}
