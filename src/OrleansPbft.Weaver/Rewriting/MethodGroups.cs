namespace OrleansPbft.Weaver;

/// <summary>
/// Points a delegate such as <c>Select(int.Parse)</c> at a new method that makes the call. That call can then be
/// rewritten like any other.
/// </summary>
internal static class MethodGroups
{
    public static bool IsMethodGroup(Instruction instruction) =>
        instruction.OpCode.Code is Code.Ldftn or Code.Ldvirtftn;

    /// <summary>False if the new method would need a boxed receiver, or type parameters of its own.</summary>
    public static bool CanWrap(Instruction group, CallPlan plan)
    {
        var called = (MethodReference)group.Operand;
        return group.Previous?.OpCode != OpCodes.Constrained
            && plan.Arguments is not [{ IsAddress: true }, ..]
            && !called.TypeArguments().Append(called.DeclaringType).Any(HasMethodTypeParameter);
    }

    /// <returns>The new method, which is added to the type of <paramref name="user"/>.</returns>
    public static MethodDefinition Wrap(MethodDefinition user, Instruction group, CallPlan plan)
    {
        var (called, type) = ((MethodReference)group.Operand, user.DeclaringType);
        var wrapper = new MethodDefinition(
            $"<{called.Name}>w__{type.Methods.Count}",
            MethodAttributes.Private | MethodAttributes.Static | MethodAttributes.HideBySig,
            called.ReturnType.Close(called)
        );
        type.Methods.Add(wrapper);
        var il = wrapper.Body.GetILProcessor();
        foreach (var argument in plan.Arguments.Where(static candidate => !candidate.IsAdded))
        {
            wrapper.Parameters.Add(new(argument.Type));
            il.Emit(OpCodes.Ldarg, wrapper.Parameters[^1]);
        }

        var isVirtual = group.OpCode == OpCodes.Ldvirtftn;
        il.Emit(isVirtual ? OpCodes.Callvirt : OpCodes.Call, called);
        il.Emit(OpCodes.Ret);

        // A delegate passes its target as the first argument of a static method. Unlike ldftn, the replaced ldvirtftn
        // took a second copy of the target from the stack, so that copy must be popped.
        var load = Instruction.Create(OpCodes.Ldftn, InOwnType(wrapper));
        user.Body.GetILProcessor().Expand(group, isVirtual ? [Instruction.Create(OpCodes.Pop), load] : [load]);
        return wrapper;
    }

    private static MethodReference InOwnType(MethodDefinition method)
    {
        if (method.DeclaringType is not { HasGenericParameters: true } type)
            return method;
        var reference = new MethodReference(
            method.Name,
            method.ReturnType,
            type.MakeGenericInstanceType([.. type.GenericParameters])
        );
        foreach (var parameter in method.Parameters)
            reference.Parameters.Add(new(parameter.ParameterType));
        return reference;
    }

    private static bool HasMethodTypeParameter(TypeReference type) =>
        type is GenericParameter { Type: GenericParameterType.Method }
        || type.TypeArguments().Any(HasMethodTypeParameter)
        || (type is TypeSpecification specification && HasMethodTypeParameter(specification.ElementType));
}
