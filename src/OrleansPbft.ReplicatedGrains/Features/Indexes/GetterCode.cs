using System.Globalization;
using System.Reflection;
using System.Reflection.Emit;
using System.Text;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>Describes the code that the getter of an index can run, so that an upgrade can tell whether it has changed.</summary>
/// <remarks>
/// The text has no metadata tokens and no numbers of generated members, because those change with unrelated code. Only
/// woven assemblies are read. For all other code, <see cref="IndexFeature.FindMismatch"/> compares the values.
/// </remarks>
internal sealed class GetterCode
{
    private const BindingFlags Declared = TypeMember.Own | BindingFlags.Static;

    private readonly GrainClass _grain;
    private readonly StringBuilder _text = new();
    private readonly OrderedDictionary<MethodBase, int> _methods = []; // numbered in the order of their discovery

    public GetterCode(GrainClass grain, MethodInfo getter)
    {
        _grain = grain;
        AddCall(getter);
        for (var next = 0; next < _methods.Count; next++)
            Read(_methods.GetAt(next).Key);
    }

    /// <summary>Names a field that the code reads, and that is not stored with its grain or object; null for none.</summary>
    public string? Problem { get; private set; }

    public override string ToString() => _text.ToString();

    /// <summary>Removes the numbers from a generated name, such as <c>&lt;&gt;c__DisplayClass3_0</c>.</summary>
    private static string NameOf(MemberInfo member) =>
        member.Name.StartsWith('<') ? member.Name.TrimEnd([.. "0123456789_"]) : member.Name;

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
        Add(NameOf(field));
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

        var types = owner.IsAssignableTo(typeof(ReplicatedGrain))
            ? GrainClass.AncestorsOf(_grain.Type)
            : owner
                .Assembly.GetTypes()
                .Union(_grain.Type.Assembly.GetTypes())
                .Where(owner.IsAssignableFrom)
                .OrderBy(static type => type.FullName, StringComparer.Ordinal);
        FollowVirtual(types, method.Name);
    }

    /// <summary>Adds a type with the methods that .NET may call on its objects, such as MoveNext and ToString.</summary>
    private void AddInstance(Type type)
    {
        AddName(type);
        if (
            !type.IsGenericParameter
            && !type.IsAssignableTo(typeof(IAddressable))
            && !type.IsAssignableTo(typeof(ReplicatedGrain))
        )
            FollowVirtual(GrainClass.AncestorsOf(type), name: null);
    }

    /// <remarks>An enum is stored by its names, but compared and indexed by its numbers.</remarks>
    private void AddName(Type type)
    {
        Add(
            type is { IsEnum: true, ContainsGenericParameters: false } && IsFollowed(type)
                ? _grain.Codecs.Of(type).Shape ?? type.Name
                : NameOf(type)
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
                method.IsVirtual && (name is null || method.Name.Split('.')[^1] == name)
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
