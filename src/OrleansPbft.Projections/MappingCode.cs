using System.Collections;
using System.Reflection;
using System.Reflection.Emit;

namespace OrleansPbft.Projections;

/// <summary>Describes a mapping function, with the values that it has captured, so that a changed one causes a fill.</summary>
/// <remarks>
/// Unlike for an index, names count, because values and columns are matched by them. A captured value counts only if
/// the function reads it and never assigns it, so neither a counter nor an unrelated variable causes a fill.
/// </remarks>
internal sealed class MappingCode : CodeText
{
    private const int MaxDepth = 16;

    private readonly Assembly _home;
    private readonly Dictionary<Assembly, bool> _isFollowed = [];
    private readonly HashSet<(Module, int Token)> _read = [];
    private readonly HashSet<(Module, int Token)> _assigned = [];
    private readonly HashSet<object> _visited = new(ReferenceEqualityComparer.Instance);
    private FieldInfo? _addressed; // the field whose address was taken last
    private bool _isInConstructor;

    /// <param name="value">The codec of the value that the function gets; null for the entry of a history.</param>
    public MappingCode(Delegate map, Codec? value)
    {
        _home = map.Method.Module.Assembly;
        foreach (var (path, codec) in value is null ? [] : Codecs.Walk("", value))
        {
            Add(path);
            AddInstance(codec.Type);
        }

        // Captured objects lead to further code, which may read further captured values.
        do
        {
            _visited.Clear();
            Add(Describe(map, depth: 0));
        } while (ReadMethods());
    }

    /// <summary>The application's assemblies have its signing key, or like it have none. Libraries mostly have their own.</summary>
    protected override bool IsFollowed(Assembly assembly)
    {
        if (!_isFollowed.TryGetValue(assembly, out var isFollowed))
            _isFollowed[assembly] = isFollowed =
                assembly == _home
                || GrainMeter.IsCounted(assembly)
                || (SignerOf(assembly) == SignerOf(_home) && !IsOurs(assembly));
        return isFollowed;
    }

    protected override string KeyOf(FieldInfo field) =>
        field.DeclaringType!.Name.StartsWith('<') ? NumberOf(field) : field.Name;

    protected override string NameOf(Type type) =>
        type switch
        {
            { IsEnum: true } => string.Join(
                ',',
                type.GetFields(BindingFlags.Public | BindingFlags.Static)
                    .OrderBy(static field => field.MetadataToken)
                    .Select(static field => Print($"{field.Name}={field.GetRawConstantValue()}"))
            ),
            _ => type.Name.Contains('<', StringComparison.Ordinal) ? NumberOf(type) : type.Name,
        };

    protected override IEnumerable<Type> ImplementationsOf(Type owner) =>
        owner.IsSealed
            ? [owner]
            : owner
                .Assembly.GetTypes()
                .Union(_home.GetTypes())
                .Where(type => type.IsAssignableTo(owner) || ClosedHierarchy.FindBase(type, owner) is not null)
                .OrderBy(static type => type.FullName, StringComparer.Ordinal);

    protected override void Read(MethodBase method)
    {
        _isInConstructor = method.IsConstructor;
        try
        {
            base.Read(method);
        }
        catch (Exception failure) when (failure is IOException or TypeLoadException or ReflectionTypeLoadException)
        {
            Add("unloadable"); // it needs an optional library that is not deployed
        }
    }

    protected override void AddMember(MemberInfo member, OpCode code)
    {
        base.AddMember(member, code);
        if (member is FieldInfo field && code == OpCodes.Stfld && !_isInConstructor)
            _assigned.Add(IdOf(field));
        else if (member is FieldInfo && (code == OpCodes.Ldfld || code == OpCodes.Ldflda))
            _read.Add(IdOf(member));
        else if (member.DeclaringType == typeof(Interlocked) && _addressed is not null)
            _assigned.Add(IdOf(_addressed));
        _addressed = code == OpCodes.Ldflda ? (FieldInfo)member : _addressed;
    }

    private static string SignerOf(Assembly assembly) =>
        Convert.ToHexString(assembly.GetName().GetPublicKeyToken() ?? []);

    private static bool IsOurs(Assembly assembly) =>
        assembly
            .GetCustomAttributes<AssemblyMetadataAttribute>()
            .Any(static metadata => metadata.Key == "OrleansPbft.Library");

    private static string Print(FormattableString text) => text.ToString(CultureInfo.InvariantCulture);

    /// <summary>True for arrays and collections of .NET, but not for queries, or for collections that threads share.</summary>
    private static bool IsTable(Type type) =>
        type.IsArray
        || (
            type.Namespace?.StartsWith("System.Collections", StringComparison.Ordinal) == true
            && type.Namespace != "System.Collections.Concurrent"
        );

    private string Describe(object? value, int depth)
    {
        if (value is null || depth == MaxDepth)
            return "null";
        var type = value.GetType();
        switch (value)
        {
            case DateTime or DateTimeOffset or TimeOnly:
                return Print($"{value:O}");
            case string or bool or Uri or TimeZoneInfo or CultureInfo:
            case IFormattable when type.IsEnum || !IsFollowed(type):
                return Print($"'{(value as TimeZoneInfo)?.Id ?? value}'");
            case not null when !type.IsValueType && !_visited.Add(value):
                return "again";
            case Delegate function:
                foreach (
                    var part in function.GetInvocationList().Where(static part => part.Method is not DynamicMethod)
                )
                    AddFunction(part.Method);
                return Join(function.GetInvocationList().Select(part => Describe(part.Target, depth + 1)));
            case IEnumerable table when IsTable(type):
                var items = table.Cast<object?>();
                if (table is not IList) // hash codes differ in each process
                    items = items.OrderBy(static item => Print($"{item}"), StringComparer.Ordinal);
                return Join(items.Select(item => Describe(item, depth + 1)));
            default:
                AddName(type);
                return Join(FieldsOf(type).Select(field => Describe(field.GetValue(value), depth + 1)));
        }

        static string Join(IEnumerable<string> parts) => $"({string.Join(',', parts)})";
    }

    private void AddFunction(MethodInfo method)
    {
        if (method.DeclaringType is not { } owner)
            return;
        AddName(owner);
        Array.ForEach(owner.GenericTypeArguments, AddInstance);
        AddCall(method);
    }

    /// <summary>Lists the fields that count: all of a pair or a tuple, and otherwise those that the code only reads.</summary>
    private IEnumerable<FieldInfo> FieldsOf(Type type) =>
        TypeNames
            .AncestorsOf(type)
            .SelectMany(static owner => owner.GetFields(TypeMember.Own))
            .Where(field =>
                IsFollowed(field.DeclaringType!)
                    ? _read.Contains(IdOf(field)) && !_assigned.Contains(IdOf(field))
                    : type.Name.Split('`')[0] is nameof(KeyValuePair) or nameof(ValueTuple)
            )
            .OrderBy(KeyOf, StringComparer.Ordinal);
}
