namespace OrleansPbft.Weaver;

/// <summary>
/// Applies a <see cref="CallPlan"/> to one call. The new code moves the arguments from the stack into variables, passes
/// them to each <see cref="Hook"/>, and loads them again for the call itself.
/// </summary>
internal sealed class CallRewriter(MethodBody body, CallPlan plan, RuntimeLibrary runtime)
{
    private readonly ModuleDefinition _module = body.Method.Module;
    private readonly List<Instruction> _code = [];
    private readonly Dictionary<Argument, VariableDefinition> _variables = plan.Arguments.ToDictionary(
        static argument => argument,
        static argument => new VariableDefinition(
            argument.IsAddress ? new ByReferenceType(argument.Type) : argument.Type
        )
    );

    public void Rewrite(Instruction call)
    {
        var called = (MethodReference)call.Operand;
        if (plan.Replacement is not null && call.CallsBaseClass())
            return; // a replacement could not run the constructor, and would call the override again

        StoreArguments();
        foreach (var hook in plan.Hooks)
            CallHook(hook, called);
        var prefix = call.Previous?.OpCode == OpCodes.Constrained ? call.Previous : null;
        if (plan.Replacement is { } replacement)
            CallReplacement(replacement, called);
        else
            CallOriginal(call.OpCode, called, (TypeReference?)prefix?.Operand);
        if (prefix is not null)
            (prefix.OpCode, prefix.Operand) = (OpCodes.Nop, null);
        body.GetILProcessor().Expand(call, _code);
    }

    private void StoreArguments()
    {
        foreach (var argument in plan.Arguments.Reverse())
        {
            var variable = _variables[argument];
            body.Variables.Add(variable);
            if (argument.IsAdded)
                _code.AddRange(
                    Instruction.Create(OpCodes.Ldloca, variable),
                    Instruction.Create(OpCodes.Initobj, argument.Type)
                );
            else
                _code.Add(Instruction.Create(OpCodes.Stloc, variable));
        }
    }

    private void CallHook(Hook hook, MethodReference called)
    {
        var typeArguments = new List<TypeReference>();
        foreach (var (input, parameter) in hook.Inputs.Zip(hook.Method.Parameters))
        {
            if (input.Argument is not { } argument)
            {
                _code.Add(Instruction.Create(OpCodes.Ldc_I8, 0L));
                continue;
            }

            LoadValue(argument);
            if (input.Measure is { } measure)
                Call(measure, argument.InferTypeArguments(measure.Parameters[0].ParameterType));
            else if (parameter.ParameterType.MetadataType == MetadataType.Int64)
                _code.Add(Instruction.Create(OpCodes.Conv_I8));
            else
                typeArguments.AddRange(argument.InferTypeArguments(parameter.ParameterType));
        }

        if (Hook.TakesElementBytes(hook.Method))
            LoadElementBytes([.. called.DeclaringType.TypeArguments(), .. called.TypeArguments()]);
        Call(hook.Method, typeArguments);
        if (hook.Method.ReturnType.MetadataType != MetadataType.Void)
            _code.Add(Instruction.Create(OpCodes.Stloc, _variables[hook.Inputs[0].Argument!]));
    }

    private void LoadElementBytes(IReadOnlyList<TypeReference> types)
    {
        if (types.Count == 0)
            Call(runtime.Method("CharBytes"), []);
        else
            _code.Add(Instruction.Create(OpCodes.Ldc_I8, 0L));
        foreach (var type in types)
        {
            Call(runtime.Method("ElementBytes"), [type]);
            _code.Add(Instruction.Create(OpCodes.Add));
        }
    }

    private void CallReplacement(MethodDefinition replacement, MethodReference called)
    {
        foreach (var (argument, parameter) in plan.Arguments.Zip(replacement.Parameters))
        {
            LoadValue(argument);
            if (argument.IsAddress && !parameter.ParameterType.IsValueType)
                _code.Add(Instruction.Create(OpCodes.Box, argument.Type));
        }

        Call(replacement, [.. called.DeclaringType.TypeArguments(), .. called.TypeArguments()]);
    }

    private void CallOriginal(OpCode opCode, MethodReference called, TypeReference? constraint)
    {
        _code.AddRange(plan.Arguments.Select(argument => Instruction.Create(OpCodes.Ldloc, _variables[argument])));
        if (constraint is not null)
            _code.Add(Instruction.Create(OpCodes.Constrained, constraint));
        if (plan.Overload is not null)
        {
            var overload = _module.ImportReference(plan.Overload);
            overload.DeclaringType = called.DeclaringType;
            called = overload.Instantiate(called.TypeArguments());
        }

        _code.Add(Instruction.Create(opCode, called));
    }

    private void LoadValue(Argument argument)
    {
        _code.Add(Instruction.Create(OpCodes.Ldloc, _variables[argument]));
        if (argument.IsAddress)
            _code.Add(Instruction.Create(OpCodes.Ldobj, argument.Type));
    }

    private void Call(MethodDefinition method, IEnumerable<TypeReference> typeArguments) =>
        _code.Add(Instruction.Create(OpCodes.Call, _module.ImportReference(method).Instantiate(typeArguments)));
}
