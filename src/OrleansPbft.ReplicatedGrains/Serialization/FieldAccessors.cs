namespace OrleansPbft.ReplicatedGrains;

/// <summary>Compiled methods that pass the fields of a type to their codecs. Each is compiled at its first use. Thread-safe.</summary>
/// <remarks>The methods are emitted as IL, because an expression tree cannot assign a read-only field.</remarks>
/// <param name="codecs">The codec of each member. The array is argument 0 of every method.</param>
internal sealed class FieldAccessors<T>(TypeMember[] members, Codec[] codecs)
{
    public delegate void Writer(ref ValueEncoder encoder, ref T owner, int index);

    public delegate void Reader(ref ValueDecoder decoder, ref T owner, int index);

    public delegate void Mover(ref T source, ref T target, int index);

    public delegate void Copier(ref ValueCopier copier, ref T original, ref T copy);

    public delegate bool Matcher(ref T snapshot, ref T value);

    /// <summary>For one member: <c>codec.Write(ref encoder, owner.Field)</c>.</summary>
    public Writer Write => field ??= CompileSwitch<Writer>(EmitWrite);

    /// <summary>For one member: <c>owner.Field = codec.Read(ref decoder)</c>.</summary>
    public Reader Read => field ??= CompileSwitch<Reader>(EmitRead);

    /// <summary>For one member: <c>target.Field = source.Field</c>.</summary>
    public Mover Move => field ??= CompileSwitch<Mover>(EmitMove);

    /// <summary>For all members: <c>copy.Field = codec.Copy(ref copier, original.Field)</c>.</summary>
    public Copier Copy => field ??= Compile<Copier>(EmitCopy);

    /// <summary>True if for all members: <c>codec.Matches(snapshot.Field, value.Field)</c>.</summary>
    public Matcher Matches => field ??= Compile<Matcher>(EmitMatches);

    private void EmitWrite(ILGenerator il, int index)
    {
        LoadCodec(il, index);
        il.Emit(OpCodes.Ldarg_1);
        LoadField(il, OpCodes.Ldarg_2, index);
        CallCodec(il, index, nameof(Codec<>.Write));
    }

    private void EmitRead(ILGenerator il, int index)
    {
        LoadOwner(il, OpCodes.Ldarg_2, index);
        LoadCodec(il, index);
        il.Emit(OpCodes.Ldarg_1);
        CallCodec(il, index, nameof(Codec<>.Read));
        il.Emit(OpCodes.Stfld, members[index].Field);
    }

    private void EmitMove(ILGenerator il, int index)
    {
        LoadOwner(il, OpCodes.Ldarg_2, index);
        LoadField(il, OpCodes.Ldarg_1, index);
        il.Emit(OpCodes.Stfld, members[index].Field);
    }

    private void EmitCopy(ILGenerator il)
    {
        for (var index = 0; index < members.Length; index++)
        {
            LoadOwner(il, OpCodes.Ldarg_3, index);
            LoadCodec(il, index);
            il.Emit(OpCodes.Ldarg_1);
            LoadField(il, OpCodes.Ldarg_2, index);
            CallCodec(il, index, nameof(Codec<>.Copy));
            il.Emit(OpCodes.Stfld, members[index].Field);
        }

        il.Emit(OpCodes.Ret);
    }

    private void EmitMatches(ILGenerator il)
    {
        il.Emit(OpCodes.Ldc_I4_1);
        for (var index = 0; index < members.Length; index++)
        {
            LoadCodec(il, index);
            LoadField(il, OpCodes.Ldarg_1, index);
            LoadField(il, OpCodes.Ldarg_2, index);
            CallCodec(il, index, nameof(Codec<>.Matches));
            il.Emit(OpCodes.And);
        }

        il.Emit(OpCodes.Ret);
    }

    /// <summary>Compiles a method whose last argument selects the member.</summary>
    private TDelegate CompileSwitch<TDelegate>(Action<ILGenerator, int> emitCase)
        where TDelegate : Delegate =>
        Compile<TDelegate>(il =>
        {
            var cases = Array.ConvertAll(members, _ => il.DefineLabel());
            il.Emit(OpCodes.Ldarg_3);
            il.Emit(OpCodes.Switch, cases);
            il.Emit(OpCodes.Ret);
            foreach (var (index, label) in cases.Index())
            {
                il.MarkLabel(label);
                emitCase(il, index);
                il.Emit(OpCodes.Ret);
            }
        });

    private TDelegate Compile<TDelegate>(Action<ILGenerator> emit)
        where TDelegate : Delegate
    {
        if (Array.Find(codecs, static codec => !Codecs.CanBeTypeArgument(codec.Type)) is { } unsupported)
            throw new OperationRejectedException($"A member of {TypeNames.Describe(typeof(T))} {unsupported.Problem}");
        var signature = typeof(TDelegate).GetMethod(nameof(Action.Invoke))!;
        var method = new DynamicMethod(
            $"{typeof(T).Name}.{typeof(TDelegate).Name}",
            signature.ReturnType,
            [typeof(Codec[]), .. signature.GetParameters().Select(static parameter => parameter.ParameterType)],
            typeof(Codec).Module,
            skipVisibility: true
        );
        emit(method.GetILGenerator());
        return method.CreateDelegate<TDelegate>(codecs);
    }

    /// <summary>The cast to the sealed class lets the JIT compiler call or inline the codec's methods directly.</summary>
    private void LoadCodec(ILGenerator il, int index)
    {
        il.Emit(OpCodes.Ldarg_0);
        il.Emit(OpCodes.Ldc_I4, index);
        il.Emit(OpCodes.Ldelem_Ref);
        il.Emit(OpCodes.Castclass, codecs[index].GetType());
    }

    private void CallCodec(ILGenerator il, int index, string name) =>
        il.Emit(
            OpCodes.Callvirt,
            codecs[index].GetType().GetMethod(name, BindingFlags.Instance | BindingFlags.Public)!
        );

    private void LoadOwner(ILGenerator il, OpCode argument, int index)
    {
        il.Emit(argument);
        if (typeof(T).IsValueType)
            return;
        il.Emit(OpCodes.Ldind_Ref);
        if (members[index].Field.DeclaringType is { } owner && !typeof(T).IsAssignableTo(owner))
            il.Emit(OpCodes.Castclass, owner);
    }

    private void LoadField(ILGenerator il, OpCode argument, int index)
    {
        LoadOwner(il, argument, index);
        il.Emit(OpCodes.Ldfld, members[index].Field);
    }
}
