using Mono.Cecil;
using Mono.Cecil.Cil;
using OrleansPbft.Weaver;

if (args is not [var path, .. var rest])
{
    Console.Error.WriteLine(
        "Give the assembly whose replicated grains must count their steps, and the key file that signs it, if any."
    );
    return 2;
}

var symbols = new DefaultSymbolReaderProvider(throwIfNoSymbol: false);
using var module = ModuleDefinition.ReadModule(
    path,
    new()
    {
        InMemory = true,
        ReadSymbols = true,
        SymbolReaderProvider = symbols,
    }
);
if (!MeterCalls.TryAddTo(module))
    return 0;
module.Write(
    path,
    new()
    {
        WriteSymbols = module.HasSymbols,
        StrongNameKeyBlob = rest is [{ Length: > 0 } key] ? File.ReadAllBytes(key) : null,
    }
);
return 0;
