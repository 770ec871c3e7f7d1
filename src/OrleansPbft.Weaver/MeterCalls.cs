using Mono.Cecil;

namespace OrleansPbft.Weaver;

/// <summary>The methods of <c>GrainMeter</c>, as the code of one assembly calls them.</summary>
internal sealed class MeterCalls
{
    private const string Library = "OrleansPbft.ReplicatedGrains";
    private const string Mark = "OrleansPbft.Counted"; // GrainClass looks for it

    private MeterCalls(ModuleDefinition module, IMetadataScope library)
    {
        var types = module.TypeSystem;
        var meter = new TypeReference(Library, "GrainMeter", module, library);
        var exception = new TypeReference("System", "Exception", module, types.CoreLibrary);
        Int32 = types.Int32;
        Object = types.Object;
        Enter = Method("Enter", types.Int32);
        Leave = Method("Leave", types.Void, types.Int32);
        Catch = Method("Catch", types.Void, types.Int32);
        Loop = Method("Loop", types.Void);
        Allocate = Method("Allocate", types.IntPtr, types.IntPtr);
        Reserve = Method("Reserve", types.Int32, types.Int32);
        Made = Method("Made", types.String, types.String);
        Stack = Method("Stack", types.UIntPtr, types.UIntPtr);
        Throw = Method("Throw", exception, exception);
        Taken = Method("Taken", types.Void, types.Object);
        Joined = Method("Joined", types.Void, types.String, types.Object);
        Replace = Method("Replace", types.String, types.String, types.String, types.String);
        var comparison = new TypeReference("System", "StringComparison", module, types.CoreLibrary, valueType: true);
        ReplaceAs = Method("Replace", types.String, types.String, types.String, types.String, comparison);
        var builder = new TypeReference("System.Text", "StringBuilder", module, types.CoreLibrary);
        Grown = Method("Grown", builder, builder);
        Insert = Method("Insert", builder, builder, types.Int32, types.String, types.Int32);
        ReplaceIn = Method("Replace", builder, builder, types.String, types.String);
        Searched = Method("Searched", types.Void, types.Object);
        Always = Method("Always", types.Boolean, types.Boolean);
        Query = Method("Query", types.Void);
        StackInLoop = Method("StackInLoop", types.UIntPtr, types.UIntPtr);
        Copied = Method("Copied", types.Void, types.Object);
        _value = Generic("Value", new("System", "Lazy`1", module, types.CoreLibrary));
        _value.ReturnType = _value.GenericParameters[0];
        _walked = Generic("Walked", new("System.Collections.Generic", "IEnumerable`1", module, types.CoreLibrary));
        _walked.ReturnType = _walked.Parameters[0].ParameterType;
        Pause = Method("Pause", types.Object);
        Resume = Method("Resume", types.Void, types.Object);

        MethodReference Method(string name, TypeReference result, params ReadOnlySpan<TypeReference> parameters)
        {
            var method = new MethodReference(name, result, meter);
            foreach (var parameter in parameters)
                method.Parameters.Add(new(parameter));
            return method;
        }

        MethodReference Generic(string name, TypeReference parameter)
        {
            var method = Method(name, types.Void);
            method.GenericParameters.Add(new("T", method));
            method.Parameters.Add(
                new(new GenericInstanceType(parameter) { GenericArguments = { method.GenericParameters[0] } })
            );
            return method;
        }
    }

    private readonly MethodReference _value;
    private readonly MethodReference _walked;

    public TypeReference Int32 { get; }

    public TypeReference Object { get; }

    public MethodReference Enter { get; }

    public MethodReference Leave { get; }

    public MethodReference Catch { get; }

    public MethodReference Loop { get; }

    public MethodReference Allocate { get; }

    public MethodReference Reserve { get; }

    public MethodReference Made { get; }

    public MethodReference Stack { get; }

    public MethodReference Throw { get; }

    public MethodReference Taken { get; }

    public MethodReference Copied { get; }

    public MethodReference Joined { get; }

    public MethodReference Replace { get; }

    public MethodReference ReplaceAs { get; }

    public MethodReference Grown { get; }

    public MethodReference Insert { get; }

    public MethodReference ReplaceIn { get; }

    public MethodReference Searched { get; }

    public MethodReference Always { get; }

    public MethodReference Query { get; }

    public MethodReference StackInLoop { get; }

    public MethodReference Pause { get; }

    public MethodReference Resume { get; }

    /// <summary>What stands for <c>Lazy.Value</c>.</summary>
    public MethodReference ValueOf(TypeReference type) =>
        new GenericInstanceMethod(_value) { GenericArguments = { type } };

    /// <summary>What counts the elements of a query.</summary>
    public MethodReference WalkOf(TypeReference element) =>
        new GenericInstanceMethod(_walked) { GenericArguments = { element } };

    /// <summary>
    /// Has the code of an assembly count. Returns false, and changes nothing, if it has no replicated grains or counts
    /// already.
    /// </summary>
    public static bool TryAddTo(ModuleDefinition module)
    {
        var library = module.AssemblyReferences.FirstOrDefault(static one => one.Name == Library);
        var hasGrains = module
            .GetTypeReferences()
            .Any(static type => type.Namespace == Library && type.Name is "ReplicatedGrain" or "ReplicatedGrain`1");
        if (library is null || !hasGrains || module.Assembly.CustomAttributes.Any(IsMark))
            return false;
        var calls = new MeterCalls(module, library);
        foreach (var type in module.GetTypes().Where(static type => !IsGenerated(type)))
        {
            foreach (var method in type.Methods.Where(static method => method.HasBody))
                new CountedMethod(method, calls).Rewrite();
        }

        module.Assembly.CustomAttributes.Add(CreateMark(module));
        return true;
    }

    /// <summary>
    /// True for code that generators of .NET and Orleans wrote. Regular expressions among it work differently the first
    /// time.
    /// </summary>
    private static bool IsGenerated(TypeDefinition type)
    {
        var outer = type;
        while (outer.DeclaringType is not null)
            outer = outer.DeclaringType;
        return outer.Namespace.StartsWith("OrleansCodeGen", StringComparison.Ordinal)
            || outer.Namespace == "System.Text.RegularExpressions.Generated"
            || outer.BaseType?.Name == "JsonSerializerContext";
    }

    private static CustomAttribute CreateMark(ModuleDefinition module)
    {
        var text = module.TypeSystem.String;
        var type = new TypeReference(
            "System.Reflection",
            "AssemblyMetadataAttribute",
            module,
            module.TypeSystem.CoreLibrary
        );
        var constructor = new MethodReference(".ctor", module.TypeSystem.Void, type)
        {
            HasThis = true,
            Parameters = { new(text), new(text) },
        };
        return new(constructor) { ConstructorArguments = { new(text, Mark), new(text, "") } };
    }

    private static bool IsMark(CustomAttribute attribute) =>
        attribute.AttributeType.Name == "AssemblyMetadataAttribute"
        && attribute.ConstructorArguments is [{ Value: Mark }, _];
}
