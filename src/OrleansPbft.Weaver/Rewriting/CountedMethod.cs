namespace OrleansPbft.Weaver;

/// <summary>
/// Inserts calls of the runtime's <c>GrainMeter</c> into one method. They charge the method's entry, loops, allocations
/// and exceptions to the budget of the current grain call, and track that call's depth.
/// </summary>
internal sealed class CountedMethod(MethodDefinition method, RuntimeLibrary runtime)
{
    private readonly MethodBody _body = method.Body;
    private readonly ILProcessor _il = method.Body.GetILProcessor();

    public void AddCounters()
    {
        var depth = AddVariable(method.Module.TypeSystem.Int32);
        var handlers = new HandlerRegions(_body);
        MeterCatchBlocks(handlers, depth);
        var original = _body.Instructions.ToArray();
        var indexes = original.Index().ToDictionary(static pair => pair.Item, static pair => pair.Index);
        var loops = original
            .SelectMany(jump => jump.Targets().Select(target => (From: indexes[target], To: indexes[jump])))
            .Where(static loop => loop.From <= loop.To)
            .ToArray();
        foreach (var (index, instruction) in original.Index())
        {
            switch (instruction.OpCode.Code)
            {
                case Code.Ret when method is { Name: nameof(ToString), ReturnType.MetadataType: MetadataType.String }:
                    _il.Prepend(instruction, Call("PrintResult"), Load(depth), Call("Leave"));
                    break;
                case Code.Ret:
                    _il.Prepend(instruction, Load(depth), Call("Leave"));
                    break;
                case Code.Newarr when !IsCachedArray(instruction):
                    _il.Prepend(instruction, Call("NewArray", (TypeReference)instruction.Operand));
                    break;
                case Code.Newobj when instruction.Operand is MethodReference { DeclaringType: ArrayType array }:
                    _il.Prepend(instruction, ChargeDimensions(array));
                    break;
                case Code.Newobj or Code.Call or Code.Callvirt when FindNewObject(instruction) is { } created:
                    _il.InsertAfter(instruction, Call("NewObject", created));
                    break;
                case Code.Box when !IsOnlyTested(instruction):
                    _il.Prepend(instruction, Call("NewBox", (TypeReference)instruction.Operand));
                    break;
                case Code.Localloc:
                    var isInLoop = loops.Any(loop => loop.From <= index && index < loop.To);
                    _il.Prepend(instruction, Call(isInLoop ? "StackInLoop" : "Stack"));
                    break;
                case Code.Tail: // Leave must come after the call
                    instruction.OpCode = OpCodes.Nop;
                    break;
                case Code.Throw:
                    _il.Prepend(instruction, Call("Throw"));
                    break;
                default:
                    if (instruction.Targets().Any(target => indexes[target] <= index))
                        _il.Prepend(instruction, Call("Loop"));
                    break;
            }
        }

        Begin(depth, _il.Create(OpCodes.Ldc_I4, handlers.Levels), Call("Enter"));
    }

    /// <summary>
    /// Keeps a static constructor from charging the grain call that happens to trigger it, because other replicas may
    /// have run the constructor earlier.
    /// </summary>
    /// <param name="isReplicated">
    /// True if grains use the static fields. The constructor then gets the culture and string order of a grain call,
    /// even if other code triggers it.
    /// </param>
    public void Isolate(bool isReplicated)
    {
        var outer = AddVariable(method.Module.TypeSystem.Object);
        var (first, restore, end) = (_body.Instructions[0], Load(outer), _il.Create(OpCodes.Ret));
        foreach (var instruction in _body.Instructions.Where(static candidate => candidate.OpCode == OpCodes.Ret))
            (instruction.OpCode, instruction.Operand) = (OpCodes.Leave, end);
        foreach (var handler in _body.ExceptionHandlers)
            handler.HandlerEnd ??= restore;
        _il.Append(restore);
        _il.Append(Call(isReplicated ? "End" : "Resume"));
        _il.Emit(OpCodes.Endfinally);
        _il.Append(end);
        Begin(outer, Call(isReplicated ? "Begin" : "Pause"));
        _body.ExceptionHandlers.Add(
            new(ExceptionHandlerType.Finally)
            {
                TryStart = first,
                TryEnd = restore,
                HandlerStart = restore,
                HandlerEnd = end,
            }
        );
    }

    /// <summary>Charges for each caught exception, and restores the depth when its catch block ends.</summary>
    private void MeterCatchBlocks(HandlerRegions handlers, VariableDefinition depthBeforeMethod)
    {
        foreach (var (handler, isInHandler, exits) in handlers.CatchBlocks)
        {
            // Inside another handler, the depth includes that handler's exception, and is known only at run time.
            var depthAtTry = isInHandler ? AddVariable(method.Module.TypeSystem.Int32) : null;
            foreach (var exit in exits)
            {
                Instruction[] depth = depthAtTry is null
                    ? [Load(depthBeforeMethod), _il.Create(OpCodes.Ldc_I4, handlers.Levels), _il.Create(OpCodes.Add)]
                    : [Load(depthAtTry)];
                _il.Prepend(exit, [.. depth, Call("Leave")]);
            }

            if (depthAtTry is not null)
                _il.Prepend(handler.TryStart, Call("EnterTry"), _il.Create(OpCodes.Stloc, depthAtTry));
            _il.Prepend(handler.HandlerStart, Call("Catch"));
        }
    }

    /// <summary>Inserts a call before the first instruction, and stores its result. Jumps to that instruction skip the call.</summary>
    private void Begin(VariableDefinition result, params IEnumerable<Instruction> call)
    {
        var first = _body.Instructions[0];
        foreach (var instruction in call)
            _il.InsertBefore(first, instruction);
        _il.InsertBefore(first, _il.Create(OpCodes.Stloc, result));
    }

    /// <summary>
    /// Returns code that charges for a multidimensional array. The lengths of its dimensions are on the stack before
    /// and after that code.
    /// </summary>
    private List<Instruction> ChargeDimensions(ArrayType array)
    {
        var lengths = array.Dimensions.Select(_ => AddVariable(method.Module.TypeSystem.Int32)).ToArray();
        return
        [
            .. Enumerable.Reverse(lengths).Select(length => _il.Create(OpCodes.Stloc, length)),
            _il.Create(OpCodes.Ldc_R8, 1.0), // a product of doubles cannot wrap around
            .. lengths.SelectMany(length => new[] { Load(length), Call("TimesLength") }),
            Call("NewElements", array.ElementType),
            .. lengths.Select(Load),
        ];
    }

    /// <summary>
    /// Returns the type of the object that a call creates, or that a method without counters may have created as its
    /// result; null for none.
    /// </summary>
    private TypeReference? FindNewObject(Instruction call)
    {
        var called = (MethodReference)call.Operand;
        if (call.OpCode == OpCodes.Newobj)
        {
            var isCached = call.Next.OpCode == OpCodes.Dup && StoresInCompilerCache(call.Next.Next);
            return isCached || called.DeclaringType.ForSignature().IsValueType ? null : called.DeclaringType;
        }

        if (called is { DeclaringType.FullName: "System.Activator", IsGenericInstance: true })
            return called.TypeArguments()[0];
        var result = called.ReturnType;
        var isObject =
            result.MetadataType is MetadataType.Class or MetadataType.String or MetadataType.Array
            || (result.IsGenericInstance && (!result.IsValueType || result.Name == "ImmutableArray`1"));
        var isExisting =
            (called.Name.StartsWith("get_", StringComparison.Ordinal) && called.Name != "get_Task")
            || called.Name == "Empty"
            || result.FullName is "System.Type" or "System.Text.StringBuilder";
        var isUnwoven =
            isObject
            && !called.DeclaringType.IsArray
            && called.Resolve()?.Module is { } module
            && module != method.Module
            && !RuntimeLibrary.Is(module)
            && !ModuleRewriter.IsRewritten(module);
        return isUnwoven && !isExisting ? result.Close(called) : null;
    }

    private VariableDefinition AddVariable(TypeReference type)
    {
        var variable = new VariableDefinition(type);
        _body.Variables.Add(variable);
        return variable;
    }

    private Instruction Call(string name, params IEnumerable<TypeReference> types)
    {
        // A pointer cannot be a type argument.
        var arguments = types.Select(type =>
            type.IsPointer || type.IsFunctionPointer ? method.Module.TypeSystem.IntPtr : type.ForSignature()
        );
        return _il.Create(OpCodes.Call, method.Module.ImportReference(runtime.Method(name)).Instantiate(arguments));
    }

    private Instruction Load(VariableDefinition variable) => _il.Create(OpCodes.Ldloc, variable);

    /// <summary>True if generic code only tests the box for null or for its type. The JIT then elides it.</summary>
    private static bool IsOnlyTested(Instruction box) =>
        box.Next.OpCode.Code is Code.Brtrue or Code.Brfalse or Code.Isinst or Code.Unbox_Any or Code.Ldnull
        && box.Operand is GenericParameter;

    /// <summary>
    /// True if an instruction stores a lambda or an array in a cache of the compiler. Such an object is created once in
    /// a process, so no call is charged for it.
    /// </summary>
    private static bool StoresInCompilerCache(Instruction store) =>
        store.OpCode == OpCodes.Stsfld && ((FieldReference)store.Operand).DeclaringType.IsUnspeakable();

    private static bool IsCachedArray(Instruction array)
    {
        for (var next = array.Next; next is not null; next = next.Next)
        {
            if (next.OpCode == OpCodes.Stsfld)
                return StoresInCompilerCache(next);
            if (next.OpCode.FlowControl is FlowControl.Branch or FlowControl.Cond_Branch or FlowControl.Return)
                break;
        }

        return false;
    }
}
