namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Emits the class of an <see cref="OrleansReference"/> for one interface. <see cref="DispatchProxy"/> cannot do that,
/// because Orleans needs <see cref="GrainReference"/> as the base class.
/// </summary>
internal sealed class OrleansReferenceType
{
    private static readonly ConditionalWeakTable<Type, OrleansReferenceType> Known = [];

    private readonly ConstructorInvoker _constructor;

    private OrleansReferenceType(Type contract)
    {
        Interface = contract;
        Type[] interfaces = [contract, .. contract.GetInterfaces()];
        Methods =
        [
            .. interfaces
                .SelectMany(static type => type.GetMethods(TypeMember.AnyInstance))
                .Where(static method => method is { IsVirtual: true, IsPrivate: false }),
        ];
        if (Array.Find(Methods, static method => method.IsGenericMethod) is { } generic)
            throw new NotSupportedException(GrainMethod.FindProblem(generic));

        var name = $"{contract.Name}.Reference";
        var assembly = AssemblyBuilder.DefineDynamicAssembly(
            new(name),
            contract.IsCollectible ? AssemblyBuilderAccess.RunAndCollect : AssemblyBuilderAccess.Run
        );
        var module = assembly.DefineDynamicModule(name);
        AllowInternals(
            assembly,
            module,
            [
                typeof(OrleansReference),
                .. interfaces,
                .. Methods.SelectMany(static method => ParametersOf(method).Append(method.ReturnType)),
            ]
        );
        var type = module.DefineType(name, TypeAttributes.Sealed, typeof(OrleansReference), interfaces);
        var inherited = typeof(OrleansReference).GetConstructors(TypeMember.AnyInstance).Single();
        DefineConstructor(type, ParametersOf(inherited), inherited);
        foreach (var (index, method) in Methods.Index())
            Implement(type, method, index);
        _constructor = ConstructorInvoker.Create(type.CreateType().GetConstructors().Single());
    }

    public Type Interface { get; }

    public MethodInfo[] Methods { get; }

    public static OrleansReferenceType Of(Type contract) => Known.GetValue(contract, static type => new(type));

    public OrleansReference Create(GrainReferenceShared shared, IdSpan key, ValueReader reader) =>
        (OrleansReference)_constructor.Invoke(shared, key, this, reader);

    private static Type[] ParametersOf(MethodBase method) =>
        Array.ConvertAll(method.GetParameters(), static parameter => parameter.ParameterType);

    /// <summary>The runtime knows this attribute by its name, and each assembly that uses it must declare it.</summary>
    private static void AllowInternals(AssemblyBuilder assembly, ModuleBuilder module, Type[] types)
    {
        var attribute = module.DefineType(
            "System.Runtime.CompilerServices.IgnoresAccessChecksToAttribute",
            TypeAttributes.Public,
            typeof(Attribute)
        );
        DefineConstructor(
            attribute,
            [typeof(string)],
            typeof(Attribute).GetConstructors(TypeMember.AnyInstance).Single()
        );
        var constructor = attribute.CreateType().GetConstructors().Single();
        foreach (var used in types.SelectMany(AssembliesOf).Distinct())
            assembly.SetCustomAttribute(new(constructor, [used.GetName().Name]));

        static IEnumerable<Assembly> AssembliesOf(Type type) =>
            type.GetGenericArguments().SelectMany(AssembliesOf).Append(type.Assembly);
    }

    /// <summary>Defines a constructor that passes its first arguments to the base class.</summary>
    private static void DefineConstructor(TypeBuilder type, Type[] parameters, ConstructorInfo inherited)
    {
        var code = type.DefineConstructor(MethodAttributes.Public, CallingConventions.Standard, parameters)
            .GetILGenerator();
        for (var i = 0; i <= inherited.GetParameters().Length; i++)
            code.Emit(OpCodes.Ldarg, i);
        code.Emit(OpCodes.Call, inherited);
        code.Emit(OpCodes.Ret);
    }

    /// <summary>Emits <c>return (TResult)Call(index, [first, second]);</c>.</summary>
    private static void Implement(TypeBuilder type, MethodInfo declared, int index)
    {
        var parameters = ParametersOf(declared);
        var method = type.DefineMethod(
            $"{index}.{declared.Name}",
            MethodAttributes.Private | MethodAttributes.Virtual | MethodAttributes.Final | MethodAttributes.NewSlot,
            declared.ReturnType,
            parameters
        );
        type.DefineMethodOverride(method, declared);
        var code = method.GetILGenerator();
        code.Emit(OpCodes.Ldarg_0);
        code.Emit(OpCodes.Ldc_I4, index);
        code.Emit(OpCodes.Ldc_I4, parameters.Length);
        code.Emit(OpCodes.Newarr, typeof(object));
        for (var i = 0; i < parameters.Length; i++)
        {
            code.Emit(OpCodes.Dup);
            code.Emit(OpCodes.Ldc_I4, i);
            code.Emit(OpCodes.Ldarg, i + 1);
            code.Emit(OpCodes.Box, parameters[i]);
            code.Emit(OpCodes.Stelem_Ref);
        }

        code.Emit(OpCodes.Call, typeof(OrleansReference).GetMethod(nameof(OrleansReference.Call))!);
        if (declared.ReturnType == typeof(void))
            code.Emit(OpCodes.Pop);
        else
            code.Emit(OpCodes.Unbox_Any, declared.ReturnType);
        code.Emit(OpCodes.Ret);
    }
}
