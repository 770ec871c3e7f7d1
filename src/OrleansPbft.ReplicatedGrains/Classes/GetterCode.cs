using System.Globalization;
using System.Reflection;
using System.Reflection.Emit;
using System.Runtime.CompilerServices;
using System.Text;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Describes the code that a getter or a migration can run, so that an upgrade can tell whether it has changed.</summary>
/// <remarks>
/// The text has no metadata tokens, because those change with unrelated code. It has none of the application's names
/// either, so a rename changes nothing: stored members are identified by stored key, and the rest by structure. Only
/// woven assemblies are read. For all other code, <see cref="IndexCheck.FindMismatch"/> compares the values.
/// </remarks>
internal sealed class GetterCode
{
    private const BindingFlags Declared = TypeMember.Own | BindingFlags.Static;

    private readonly GrainClass _grain;
    private readonly StringBuilder _text = new();
    private readonly OrderedDictionary<MethodBase, int> _methods = []; // numbered in the order of their discovery
    private readonly Dictionary<(Module, int Token), int> _others = []; // types and fields, likewise
    private readonly Dictionary<(Module, int Token), string> _storedKeys = [];
    private readonly HashSet<(string Name, Type Type)> _derived = []; // the stored discriminators
    private readonly HashSet<(string Name, Type Type)> _cases = []; // those of unions

    public GetterCode(GrainClass grain, MethodInfo getter)
    {
        _grain = grain;
        var roots = grain.Facets.Select(static facet => facet.Codec).Append(grain.Fields);
        foreach (var (_, codec) in roots.SelectMany(static root => Codecs.Walk("", root)))
        {
            foreach (var member in ((codec as IObjectCodec)?.Members ?? (codec as FieldsCodec)?.Members)?.Members ?? [])
                _storedKeys[IdOf(member.Field)] = member.StoredName;
            _derived.UnionWith((codec as IObjectCodec)?.Derived.Select(static one => (one.Name, one.Codec.Type)) ?? []);
            _cases.UnionWith((codec as IUnionCodec)?.Cases.Select(static one => (one.Name, one.Type)) ?? []);
        }

        AddCall(getter);
        AddParts(getter.ReturnType);
        for (var next = 0; next < _methods.Count; next++)
            Read(_methods.GetAt(next).Key);
    }

    /// <summary>Names a field that the code reads, and that is not stored with its grain or object; null for none.</summary>
    public string? Problem { get; private set; }

    public override string ToString() => _text.ToString();

    private static (Module, int) IdOf(MemberInfo member) => (member.Module, member.MetadataToken);

    /// <summary>True for the methods that the compiler writes to print a record. Hardly any getter calls them.</summary>
    private static bool PrintsNames(MethodInfo method) =>
        method.Name is nameof(ToString) or "PrintMembers" && method.IsDefined(typeof(CompilerGeneratedAttribute));

    private string NumberOf(MemberInfo member)
    {
        _others.TryAdd(IdOf(member), _others.Count);
        return string.Create(CultureInfo.InvariantCulture, $"#{_others[IdOf(member)]}");
    }

    /// <summary>Tells a derived class, an interface or a union's case from its siblings, by their stored names.</summary>
    private string DiscriminatorsOf(Type type) =>
        string.Join(
            ',',
            _derived
                .Where(_ => type.IsInterface || (type.BaseType is { } parent && IsFollowed(parent)))
                .Concat(_cases)
                .Where(one => one.Type.IsAssignableTo(type))
                .Select(static one => one.Name)
                .Order(StringComparer.Ordinal)
        );

    private string KeyOf(FieldInfo field)
    {
        var owner = field.DeclaringType!;
        if (!IsFollowed(owner) || field.Attributes.HasFlag(FieldAttributes.HasFieldRVA)) // named by its data's hash
            return field.Name;
        if (_storedKeys.TryGetValue(IdOf(field), out var key))
            return $"'{key}'";
        if (field.IsStatic || owner.Name.StartsWith('<')) // the code that assigns it is followed too
            return NumberOf(field);
        var facet = Array.Find(_grain.Facets, one =>
            owner.IsAssignableFrom(_grain.Type)
            && one.Parameter?.Name is { } name
            && TypeMember.Normalize(name) == TypeMember.Normalize(field.Name)
        );
        return facet is not null
            ? $"state {facet.Name}"
            : owner
                .GetFields(TypeMember.Own)
                .Count(other => other.FieldType == field.FieldType && other.MetadataToken < field.MetadataToken)
                .ToString(CultureInfo.InvariantCulture);
    }

    /// <summary>Adds the type of an index with its parts, in the order in which they are sorted.</summary>
    private void AddParts(Type type)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        AddName(type);
        foreach (var part in OrderedKey.Supports(type) ? OrderedKey.FieldsOf(type) : [])
        {
            Add(KeyOf(part));
            AddParts(part.FieldType);
        }
    }

    private bool IsFollowed(Type type) =>
        !type.HasElementType && (type.Assembly == _grain.Type.Assembly || GrainMeter.IsCounted(type.Assembly));

    private void Add(string word) => _text.Append(word).Append('\n');

    private void Read(MethodBase method)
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

    private void AddMember(MemberInfo member, OpCode code)
    {
        if (member is Type type)
            AddInstance(type);
        else if (member is FieldInfo field)
            AddField(field, isRead: code != OpCodes.Stfld);
        else
            AddCall((MethodBase)member);
    }

    private void AddField(FieldInfo field, bool isRead)
    {
        var owner = field.DeclaringType!;
        Add(KeyOf(field));
        AddName(field.FieldType);
        if (field.IsStatic && IsFollowed(owner) && owner.TypeInitializer is { } initializer)
            Follow(initializer);
        if (isRead && field.IsDefined(typeof(NonSerializedAttribute)))
            Problem ??=
                $"uses {field.Name.TrimStart('<').Split('>')[0]} of {TypeNames.Describe(owner)}, which is not stored. Compute the value from stored data.";
    }

    private void AddCall(MethodBase method)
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
        if (method is not { IsVirtual: true, IsFinal: false })
            return;

        var types = owner.IsAssignableTo(typeof(IGrainInstance))
            ? TypeNames.AncestorsOf(_grain.Type)
            : owner
                .Assembly.GetTypes()
                .Union(_grain.Type.Assembly.GetTypes())
                .Where(type => type.IsAssignableTo(owner) || ClosedHierarchy.FindBase(type, owner) is not null)
                .OrderBy(DiscriminatorsOf, StringComparer.Ordinal)
                .ThenBy(static type => type.FullName, StringComparer.Ordinal);
        FollowVirtual(types, method.Name);
    }

    /// <summary>Adds a type with the methods that .NET may call on its objects, such as MoveNext and ToString.</summary>
    private void AddInstance(Type type)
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

    /// <remarks>An enum is stored by its names, but compared and indexed by its numbers.</remarks>
    private void AddName(Type type)
    {
        Add(
            type switch
            {
                { IsArray: true } => $"[{new string(',', type.GetArrayRank() - 1)}]",
                { HasElementType: true } => "&",
                { IsGenericParameter: true } => new string('!', type.GenericParameterPosition + 1),
                _ when !IsFollowed(type) => type.Name,
                { IsEnum: true, ContainsGenericParameters: false } when _grain.Codecs.Of(type).Shape is { } shape =>
                    shape[type.Name.Length..],
                _ => NumberOf(type),
            }
        );
        Array.ForEach(type.HasElementType ? [type.GetElementType()!] : type.GenericTypeArguments, AddName);
    }

    /// <param name="name">Null for all virtual methods.</param>
    private void FollowVirtual(IEnumerable<Type> types, string? name)
    {
        var methods = types
            .Where(IsFollowed)
            .SelectMany(static type => type.GetMethods(Declared).OrderBy(static method => method.MetadataToken));
        foreach (
            var method in methods.Where(method =>
                method.IsVirtual && (name is null ? !PrintsNames(method) : method.Name.Split('.')[^1] == name)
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
